//! A program in a real terminal of 90 columns and 50 rows.

use std::process::Command;
use std::time::{Duration, Instant};

use interop::Missing;

use crate::visit::ground::{LIMIT, Target, beamlink, with_one};

/// Runs `test` with one OTP release, or says loudly that it or `tmux` is missing.
pub(crate) fn with_tmux(test: impl FnOnce(&mut Target)) {
    match Command::new("tmux").arg("-V").output() {
        Ok(_) => with_one(test),
        Err(error) => Missing(format!("tmux: {error}")).skip(),
    }
}

/// A terminal of `tmux`, which is closed when this is dropped.
pub(crate) struct Tmux {
    /// The state folder of the command.
    pub(crate) folder: tempfile::TempDir,
}

impl Tmux {
    pub(crate) fn beamlink(ground: &Target, words: &[&str]) -> Tmux {
        Tmux::start(&beamlink(ground.epmd.port(), words))
    }

    /// Starts `program`, which inherits no variables. The terminal stays open after the program has ended.
    pub(crate) fn start(program: &Command) -> Tmux {
        let folder = tempfile::tempdir().unwrap();
        let state = format!("BEAMLINK_STATE_DIR={}", folder.path().display());
        let tmux = Tmux { folder };
        let variables = program.get_envs();
        let variables = variables
            .filter_map(|(name, value)| Some(format!("{}={}", name.display(), value?.display())));
        let session =
            "-f /dev/null set -g remain-on-exit on ; new-session -d -x 90 -y 50 env -i TERM=screen";
        let mut command = tmux.command();
        command.args(session.split(' ')).arg(state).args(variables);
        command.arg(program.get_program()).args(program.get_args());
        let output = command.output().unwrap();
        assert!(output.status.success(), "{output:?}");
        tmux
    }

    fn command(&self) -> Command {
        let mut command = Command::new("tmux");
        command
            .args(["-u", "-S"])
            .arg(self.folder.path().join("tmux"));
        command.env("LC_ALL", "C.UTF-8").env_remove("TMUX");
        command
    }

    fn run(&self, words: &[&str]) -> String {
        let output = self.command().args(words).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    pub(crate) fn pid(&self) -> u32 {
        let pid = self.run(&["display", "-p", "#{pane_pid}"]);
        pid.trim().parse().unwrap()
    }

    /// Types `text` once `prompt` is the last line, and presses `key`.
    #[track_caller]
    pub(crate) fn types(&self, prompt: &str, text: &str, key: &str) {
        self.wait(|screen| screen.trim_end().ends_with(prompt));
        self.run(&["send-keys", "-l", "--", text]);
        self.press(key);
    }

    pub(crate) fn press(&self, key: &str) {
        self.run(&["send-keys", key]);
    }

    /// Waits until `wanted` accepts what the terminal shows and has shown, and returns that.
    #[track_caller]
    pub(crate) fn wait(&self, wanted: impl Fn(&str) -> bool) -> String {
        let begin = Instant::now();
        loop {
            let screen = self.run(&["capture-pane", "-p", "-S", "-"]);
            if wanted(&screen) {
                return screen;
            }
            assert!(begin.elapsed() < LIMIT, "{screen}");
            std::thread::sleep(Duration::from_millis(20));
        }
    }

    /// Waits until the program has ended.
    #[track_caller]
    pub(crate) fn wait_ended(&self) {
        self.wait(|_| self.run(&["display", "-p", "#{pane_dead}"]) == "1\n");
    }
}

impl Drop for Tmux {
    fn drop(&mut self) {
        // A failure here must not hide that of the test.
        let _ = self.command().arg("kill-server").output();
    }
}
