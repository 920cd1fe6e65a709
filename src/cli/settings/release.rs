//! The settings of the releases on this host. beamlink does not use them itself, but its own settings must fit.

use beamlink::NodeName;

use super::error::SettingsError;
use super::flags::Flags;
use super::host;
use super::resolve::Resolver;
use super::source::Surroundings;
use super::table::{self, Setting};

/// The name of the node on this host: beamlink, or a release.
static NODE: Setting = Setting {
    env: &["BEAMLINK_NAME", "RELEASE_NODE"],
    ..table::NAME
};

/// `name` for a long name, `sname` for a short one, `none` for a node that is not distributed.
static DISTRIBUTION: Setting = Setting {
    key: "",
    flag: "",
    env: &["RELEASE_DISTRIBUTION"],
    ..table::NAME
};

/// Returns whether the releases of this host have long names, if that is set.
///
/// # Errors
/// As for [`Settings::resolve`](super::Settings::resolve).
pub(crate) fn long_names(
    flags: &Flags,
    surroundings: &Surroundings,
) -> Result<Option<bool>, SettingsError> {
    let found = Resolver::new(flags, surroundings)?.find(&DISTRIBUTION)?;
    Ok(found.and_then(|found| match found.text() {
        "name" => Some(true),
        "sname" => Some(false),
        _ => None,
    }))
}

/// Returns the node that is configured on this host. A name that OTP refuses is ignored, because the release reports it itself.
pub(super) fn node(
    from: &mut Resolver<'_>,
    surroundings: &Surroundings,
) -> Result<Option<NodeName>, SettingsError> {
    let found = from.find(&NODE)?;
    let full = found.map(|found| match found.text() {
        full if full.contains('@') => full.to_owned(),
        name => format!("{name}@{}", host::short(&surroundings.hostname)),
    });
    Ok(full.and_then(|full| NodeName::new(&full).ok()))
}
