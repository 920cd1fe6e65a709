//! The description of one setting.

/// How many values a setting takes, and the placeholder for a value in the help.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Shape {
    /// One value.
    Value(&'static str),
    /// One value that is never shown.
    Secret(&'static str),
    /// True or false; the bare flag means true.
    Switch,
    /// Any number of values: the flag again, commas in the environment, an array in the file.
    List(&'static str),
}

/// One row of the table.
#[derive(Clone, Copy)]
pub struct Setting {
    /// Its place in `beamlink.toml`: `gossip.port` is `port` under `[gossip]`.
    pub key: &'static str,
    /// The flag, without its dashes.
    pub flag: &'static str,
    pub shape: Shape,
    /// Environment variables. The first one that is set is used.
    pub env: &'static [&'static str],
    /// It is parsed like any other value. If there is none, the setting may stay unset, or its default is derived from the host
    /// (`name`, `cookie`).
    pub default: Option<&'static str>,
    /// The end of the message "… is not …".
    pub expects: &'static str,
    pub heading: &'static str,
    pub help: &'static str,
}
