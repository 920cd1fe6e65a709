//! Owns the file by which a node knows that its last life under this name ended a moment ago.
//!
//! A restart is a `nodedown` and a `nodeup` at every real node, and two quick ones reset an ExESDB store (docs/EXESDB.md, 2).
//! Nobody but the file system remembers a process that was killed, so the file's time is renewed every second.
//!
//! A *life* is one run of a node, from its start until it stops or is killed.

use std::fs::{self, DirBuilder, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::sync::mpsc::{TrySendError, sync_channel};
use std::time::{Duration, SystemTime};

use tokio::sync::{oneshot, watch};
use tokio::time::timeout;

use crate::NodeName;
use crate::log;

/// How often the file's timestamp is refreshed. A killed process may have lived up to this much
/// longer than the timestamp says.
const RENEWAL: Duration = Duration::from_secs(1);

/// How long a node that stops waits for the last write, at most.
const LAST_WRITE: Duration = Duration::from_millis(500);

#[derive(Debug, Clone)]
pub(super) struct LastLife(PathBuf);

impl LastLife {
    /// Returns the file of `name` in `folder`, and creates the directory if it is missing.
    ///
    /// # Errors
    /// Fails if the directory cannot be created, or belongs to another user. That user could put a
    /// symbolic link there, which we would follow.
    pub(super) fn new(folder: &Path, name: &NodeName) -> io::Result<LastLife> {
        let mut builder = DirBuilder::new();
        builder.recursive(true).mode(0o700).create(folder)?;
        let found = fs::symlink_metadata(folder)?;
        let own = rustix::process::geteuid().as_raw();
        if !found.is_dir() || found.uid() != own {
            let message = "it is not a directory owned by this user";
            return Err(io::Error::new(ErrorKind::PermissionDenied, message));
        }
        Ok(LastLife(folder.join(file_name(name))))
    }

    /// Returns how long the node must still wait, so that at least `pause` lies between the end of
    /// its last run and the start of this one.
    pub(super) fn wait(&self, pause: Duration) -> Duration {
        let ended = fs::symlink_metadata(&self.0).and_then(|file| file.modified());
        match ended {
            // If the file's time is in the future, wait the whole pause. The clock was set back, so
            // we cannot tell how much time has passed.
            Ok(ended) if !pause.is_zero() => match SystemTime::now().duration_since(ended) {
                Ok(passed) => pause.saturating_add(RENEWAL).saturating_sub(passed),
                Err(_) => pause,
            },
            _ => Duration::ZERO,
        }
    }

    /// Refreshes the file's timestamp while the `count` of peers is above 0, and once more when
    /// `ended` closes. It then waits for that last write, but no longer than [`LAST_WRITE`].
    pub(super) async fn keep_renewing(
        self,
        mut count: watch::Receiver<usize>,
        mut ended: watch::Receiver<()>,
    ) {
        let (renew, finished) = self.start_thread();
        let mut timer = tokio::time::interval(RENEWAL);
        let mut has_ended = false;
        while !has_ended {
            let before = *count.borrow_and_update();
            tokio::select! {
                _ = timer.tick() => {}
                Ok(()) = count.changed() => {}
                _ = ended.changed() => has_ended = true,
            }
            // Losing the last peer is the moment at which we left the cluster, so record that, too.
            if before > 0 || *count.borrow() > 0 {
                renew();
            }
        }
        drop(renew);
        let _ = timeout(LAST_WRITE, finished).await;
    }

    /// Starts the thread that writes the file, so that a stalled disk blocks no thread of tokio.
    ///
    /// Returns a function that requests a write, and a channel that closes when the thread exits.
    /// The thread exits once that function is dropped and the last write is done.
    fn start_thread(self) -> (impl Fn(), oneshot::Receiver<()>) {
        // Keep at most one request waiting. A write records the current time, so that is enough.
        let (sender, requests) = sync_channel(1);
        let (life, (running, finished)) = (self.clone(), oneshot::channel::<()>());
        let thread = std::thread::Builder::new().name("beamlink-state".to_owned());
        // Do not keep the thread's handle, so that nobody waits for a write that blocks.
        let _ = thread.spawn(move || {
            requests.iter().for_each(|()| life.renew());
            drop(running);
        });
        let renew = move || {
            // Write on the caller's thread if our own could not be started.
            if let Err(TrySendError::Disconnected(())) = sender.try_send(()) {
                self.renew();
            }
        };
        (renew, finished)
    }

    /// Refreshes the file's timestamp, to record that the node is in the cluster at this moment.
    fn renew(&self) {
        if let Err(error) = File::create(&self.0) {
            log!(debug, path = %self.0.display(), %error, "a quick restart will not be detected");
        }
    }
}

/// Returns the file name for `name`. It percent-encodes unusual bytes, because a node name may
/// contain almost any character.
fn file_name(name: &NodeName) -> String {
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"@._-".contains(&byte);
    let mut text = String::new();
    for byte in name.as_str().bytes() {
        if plain(byte) {
            text.push(char::from(byte));
        } else {
            text.push_str(&format!("%{byte:02x}"));
        }
    }
    text + ".alive"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_life_that_ended_long_ago_or_never_was_asks_for_no_wait() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("state");
        let life = LastLife::new(&path, &"a@host/b".parse().unwrap()).unwrap();
        assert_eq!(life.wait(Duration::from_secs(10)), Duration::ZERO);
        life.renew();
        let wait = life.wait(Duration::from_secs(10));
        assert!(wait > Duration::from_secs(5), "{wait:?}");
        assert_eq!(life.wait(Duration::ZERO), Duration::ZERO);
        let file = File::options()
            .write(true)
            .open(path.join("a@host%2fb.alive"))
            .unwrap();
        file.set_modified(SystemTime::now() - Duration::from_secs(11))
            .unwrap();
        assert_eq!(life.wait(Duration::from_secs(10)), Duration::ZERO);
        file.set_modified(SystemTime::now() + Duration::from_secs(100))
            .unwrap();
        assert_eq!(life.wait(Duration::from_secs(10)), Duration::from_secs(10));
    }

    /// A program may exit right after its node has stopped, as `join --exit-when 1` does.
    #[tokio::test]
    async fn a_node_that_stops_with_a_peer_waits_for_the_last_write() {
        let folder = tempfile::tempdir().unwrap();
        for (number, peers) in (0..100).zip([0, 1].into_iter().cycle()) {
            let life = LastLife::new(folder.path(), &format!("a{number}@h").parse().unwrap());
            let (life, count) = (life.unwrap(), watch::Sender::new(0));
            let (alive, ended) = watch::channel(());
            let end = async {
                count.send_replace(peers);
                drop(alive);
            };
            let begin = std::time::Instant::now();
            tokio::join!(biased; life.clone().keep_renewing(count.subscribe(), ended), end);
            // Skip the check if the wait for the write has timed out, as it may on a busy machine.
            if begin.elapsed() < LAST_WRITE {
                assert_eq!(life.0.exists(), peers > 0, "run {number}");
            }
        }
    }

    /// systemd gives a service with `DynamicUser=` a link, Kubernetes a folder of root's.
    #[test]
    fn a_folder_of_its_own_below_a_link_is_made() {
        let folder = tempfile::tempdir().unwrap();
        let (real, link) = (folder.path().join("real"), folder.path().join("link"));
        fs::create_dir(&real).unwrap();
        std::os::unix::fs::symlink(&real, &link).unwrap();
        for _ in 0..2 {
            LastLife::new(&link.join("state"), &"a@host".parse().unwrap()).unwrap();
        }
        assert!(real.join("state").is_dir());
    }

    #[test]
    fn a_folder_that_is_a_link_is_not_followed() {
        let folder = tempfile::tempdir().unwrap();
        let (real, link) = (folder.path().join("real"), folder.path().join("link"));
        fs::create_dir(&real).unwrap();
        std::os::unix::fs::symlink(&real, &link).unwrap();
        assert!(LastLife::new(&link, &"a@host".parse().unwrap()).is_err());
    }
}
