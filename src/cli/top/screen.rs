//! I/O: takes over the terminal, draws each answer and passes on the keys.

use std::io::{self, IsTerminal as _, Stdout};
use std::mem::ManuallyDrop;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::Receiver;
use std::time::{Duration, Instant};

use ratatui::backend::CrosstermBackend;
use ratatui::crossterm::cursor::Show;
use ratatui::crossterm::event::{self, Event, KeyEvent};
use ratatui::crossterm::execute;
use ratatui::crossterm::terminal::{LeaveAlternateScreen, disable_raw_mode};
use ratatui::{Frame, Terminal};
use rustix::io::Errno;

use super::model::Step;
use crate::cli::exit::Exit;
use crate::cli::stdio::Blocking;
use crate::cli::visit::Failure;

/// How long we wait for a key before we look for an answer.
const SOON: Duration = Duration::from_millis(50);

/// How often the screen is redrawn if no key or answer arrives, so that it can show that an answer
/// is overdue.
const REFRESH: Duration = Duration::from_secs(1);

/// The state of a screen, which answers and keys change.
pub(super) trait Screen {
    type Answer;

    fn take(&mut self, answer: Self::Answer);
    fn key(&mut self, key: KeyEvent) -> Step;
    fn draw(&self, frame: &mut Frame<'_>);
}

/// Shows `screen` until `stop` or a key ends it, and restores the terminal.
pub(super) fn show<S: Screen>(
    screen: S,
    answers: &Receiver<S::Answer>,
    stop: &AtomicBool,
) -> Result<(), Failure> {
    let terminals = || [io::stdin().is_terminal(), io::stdout().is_terminal()];
    let at_start = terminals();
    let shown = ratatui::try_init().and_then(|terminal| {
        // Avoid the terminal's `Drop` and `ratatui::restore`, and restore it by hand. Both print
        // their errors with `eprintln!`, which panics if the terminal is gone.
        let _ = ManuallyDrop::new(terminal);
        // Draw through a second `Terminal`, because that of `try_init` fails if stdout would block.
        let terminal = Terminal::new(CrosstermBackend::new(Blocking(io::stdout())));
        let shown = terminal
            .and_then(|terminal| run(&mut ManuallyDrop::new(terminal), screen, answers, stop));
        let _ = disable_raw_mode();
        let _ = execute!(Blocking(io::stdout()), LeaveAlternateScreen, Show);
        shown
    });
    match shown {
        Ok(()) => Ok(()),
        // Exit normally if the terminal is gone. Not all of crossterm's errors show that as `EIO`,
        // so also check whether stdin or stdout has ceased to be a terminal.
        Err(error) if Errno::from_io_error(&error) == Some(Errno::IO) => Ok(()),
        Err(_) if terminals() != at_start => Ok(()),
        Err(error) => {
            let message = format!("cannot use the terminal: {error}");
            Err(Failure::new(Exit::NotStarted, message))
        }
    }
}

fn run<S: Screen>(
    terminal: &mut Terminal<CrosstermBackend<Blocking<Stdout>>>,
    mut screen: S,
    answers: &Receiver<S::Answer>,
    stop: &AtomicBool,
) -> io::Result<()> {
    let (mut has_changed, mut drawn) = (true, Instant::now());
    while !stop.load(Ordering::Relaxed) {
        if has_changed || drawn.elapsed() >= REFRESH {
            terminal.draw(|frame| screen.draw(frame))?;
            drawn = Instant::now();
        }
        has_changed = event::poll(SOON)?;
        if has_changed
            && let Event::Key(key) = event::read()?
            && screen.key(key) == Step::Quit
        {
            break;
        }
        for answer in answers.try_iter() {
            screen.take(answer);
            has_changed = true;
        }
    }
    Ok(())
}
