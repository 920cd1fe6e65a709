//! I/O: the line editor on the terminal. It blocks, so it has a thread of its own.

use std::borrow::Cow;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, Receiver, Sender};
use std::thread;
use std::time::Duration;

use rustix::termios::{OptionalActions, Termios, tcgetattr, tcsetattr};
use rustyline::completion::{Completer, Pair};
use rustyline::config::{BellStyle, CompletionType};
use rustyline::error::ReadlineError;
use rustyline::highlight::{CmdKind, Highlighter};
use rustyline::hint::Hinter;
use rustyline::history::FileHistory;
use rustyline::validate::Validator;
use rustyline::{Config, Context, Editor, ExternalPrinter, Helper};

use super::leader::Input;
use super::output::Output;
use super::shell::Completion;
use super::text;
use crate::cli::{console, foreign};

/// The longest that Tab waits for an answer of the node.
const PATIENCE: Duration = Duration::from_secs(5);

/// Lines that are kept in the file.
const KEPT: usize = 1000;

/// A line that the user is to type.
#[derive(Debug)]
pub(super) struct Question {
    /// With its colours.
    pub(super) prompt: String,
    /// Whether the line is neither shown nor kept.
    pub(super) is_secret: bool,
    /// Whether a space at the beginning is an indentation. Otherwise it keeps the line out of the history.
    pub(super) is_continued: bool,
    /// Whether it is a line for the shell. Answers to programs are not kept.
    pub(super) is_for_shell: bool,
}

impl Question {
    fn is_answer(&self) -> bool {
        self.is_secret || !self.is_for_shell
    }
}

/// A question of the editor: how the text left of the cursor can go on.
pub(super) type Tab = (String, Sender<Completion>);

/// The editor's threads.
pub(super) struct Terminal {
    questions: Sender<Question>,
    /// Texts that are printed above the line that is being typed.
    above: Sender<(Output, Box<dyn FnOnce() + Send>)>,
    /// Whether the line that is being typed is a password. This can change while it is typed.
    is_secret: Arc<AtomicBool>,
    /// Whether that line stays out of the history.
    is_answer: Arc<AtomicBool>,
    before: Termios,
}

impl Terminal {
    /// Starts the thread. It hands each line to `typed`, and asks `complete` how a word can go on.
    ///
    /// # Errors
    /// Lines cannot be edited on stdin and stdout.
    pub(super) fn open(
        history: Option<PathBuf>,
        typed: impl Fn(Input) + Send + 'static,
        complete: impl Fn(Tab) + Send + 'static,
    ) -> Result<Terminal, ReadlineError> {
        let before = tcgetattr(io::stdin()).map_err(io::Error::from)?;
        let config = Config::builder()
            .max_history_size(KEPT)?
            .completion_type(CompletionType::List)
            .completion_show_all_if_ambiguous(true)
            .bell_style(BellStyle::None)
            .build();
        let is_secret = Arc::new(AtomicBool::new(false));
        let mut editor = Editor::<Help, FileHistory>::with_config(config)?;
        editor.set_helper(Some(Help {
            complete: Box::new(complete),
            is_secret: is_secret.clone(),
        }));
        let mut printer = editor.create_external_printer()?;
        let (questions, asked) = mpsc::channel();
        let (above, texts) = mpsc::channel::<(Output, Box<dyn FnOnce() + Send>)>();
        let is_answer = Arc::new(AtomicBool::new(false));
        let answer = is_answer.clone();
        thread::spawn(move || edit(editor, history.as_ref(), &asked, &answer, typed));
        // Print on a separate thread, because rustyline's printer may block until the next line is
        // typed, and nothing else must be held up by that.
        thread::spawn(move || {
            for (text, printed) in texts {
                // Ignore a failed write. If the terminal is gone, the session ends anyway.
                let _ = text.write(|part| printer.print(part.to_owned()));
                printed();
            }
        });
        Ok(Terminal {
            questions,
            above,
            is_secret,
            is_answer,
            before,
        })
    }

    /// Lets the user type a line.
    pub(super) fn ask(&self, question: Question) {
        self.is_secret.store(question.is_secret, Ordering::Relaxed);
        self.is_answer
            .store(question.is_answer(), Ordering::Relaxed);
        // The result can be ignored, because the editor's thread runs until the process exits.
        let _ = self.questions.send(question);
    }

    /// Asks for another line than the one that is being typed.
    pub(super) fn ask_instead(&self, question: Question) {
        // These flags are only turned on here, never off. If the user has begun to type a password,
        // it must stay hidden and out of the history.
        self.is_secret
            .fetch_or(question.is_secret, Ordering::Relaxed);
        self.is_answer
            .fetch_or(question.is_answer(), Ordering::Relaxed);
        self.print_above(question.prompt.into(), || ());
    }

    /// Prints `text` while a line is being typed, and then calls `printed`.
    pub(super) fn print_above(&self, text: Output, printed: impl FnOnce() + Send + 'static) {
        let _ = self.above.send((text, Box::new(printed)));
    }

    /// Restores the terminal if a line is being typed.
    pub(super) fn restore(&self) {
        let _ = tcsetattr(io::stdin(), OptionalActions::Now, &self.before);
        // Turn off the terminal's bracketed paste mode, which the editor has turned on.
        console::print_bytes(b"\x1b[?2004l\r\n");
    }
}

fn edit(
    mut editor: Editor<Help, FileHistory>,
    history: Option<&PathBuf>,
    questions: &Receiver<Question>,
    is_answer: &AtomicBool,
    typed: impl Fn(Input),
) {
    if let Some(file) = history {
        // Ignore the error, because the history file does not exist before the first session.
        let _ = editor.load_history(file);
    }
    let mut is_private = false;
    for Question {
        prompt,
        is_continued,
        ..
    } in questions
    {
        // Give the editor only the last line of the prompt, because it redraws its prompt again and
        // again. Print the lines before that once, here.
        let (above, prompt) = prompt.split_at(prompt.rfind('\n').map_or(0, |end| end + 1));
        console::print_bytes(above.as_bytes());
        let prompt = (text::plain(prompt), prompt);
        typed(match editor.readline(&prompt) {
            Ok(mut line) => {
                // A leading space keeps an expression out of the history. Only its first line
                // decides that, because in later lines a leading space is indentation.
                if !is_continued {
                    is_private = line.starts_with(' ');
                }
                let is_kept = !is_private && !is_answer.load(Ordering::Relaxed);
                if is_kept && editor.add_history_entry(&line).unwrap_or_default() {
                    // Ignore the error: the line is used even if the history file cannot be
                    // written.
                    let _ = history.map(|file| editor.append_history(file));
                }
                // End the input with exactly one newline. Pasted lines often end with a newline,
                // and pressing Enter would add a second one.
                line.truncate(line.trim_end_matches('\n').len());
                line.push('\n');
                Input::Lines(line.into_bytes())
            }
            Err(ReadlineError::Interrupted) => Input::Interrupted,
            // Any other error ends the input: the user has pressed Ctrl+D, or the terminal is gone.
            Err(_) => Input::End,
        });
    }
}

struct Help {
    complete: Box<dyn Fn(Tab) + Send>,
    is_secret: Arc<AtomicBool>,
}

impl Helper for Help {}
impl Hinter for Help {
    type Hint = String;
}
impl Validator for Help {}

impl Highlighter for Help {
    fn highlight<'l>(&self, line: &'l str, _cursor: usize) -> Cow<'l, str> {
        if self.is_secret.load(Ordering::Relaxed) {
            Cow::Owned("*".repeat(line.chars().count()))
        } else {
            Cow::Borrowed(line)
        }
    }

    fn highlight_char(&self, _line: &str, _cursor: usize, _kind: CmdKind) -> bool {
        self.is_secret.load(Ordering::Relaxed)
    }
}

impl Completer for Help {
    type Candidate = Pair;

    fn complete(
        &self,
        line: &str,
        cursor: usize,
        _context: &Context<'_>,
    ) -> rustyline::Result<(usize, Vec<Pair>)> {
        if self.is_secret.load(Ordering::Relaxed) {
            return Ok((cursor, Vec::new()));
        }
        let (answer, answered) = mpsc::channel();
        (self.complete)((line[..cursor].to_owned(), answer));
        let completion = answered.recv_timeout(PATIENCE).unwrap_or_default();
        Ok((cursor, candidates(completion)))
    }
}

/// The editor inserts what all candidates have in common, and lists them if that is nothing.
fn candidates(completion: Completion) -> Vec<Pair> {
    let Completion { insert, matches } = completion;
    let pair = |display: String, replacement: String| Pair {
        display,
        replacement,
    };
    if !insert.is_empty() {
        let shown = foreign::line(&insert).into_owned();
        // Insert the completion only if it has no control characters. It may be a file name, which
        // can contain an escape sequence.
        let inserted = if shown == insert {
            insert
        } else {
            String::new()
        };
        return vec![pair(shown, inserted)];
    }
    let matches = matches.iter().map(|word| text::for_terminal(word, false));
    matches.map(|word| pair(word, String::new())).collect()
}
