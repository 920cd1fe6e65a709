//! Logs under the public path of a module, so that filters such as `beamlink::cluster=debug` do not
//! depend on the crate that the module is in.

/// `log!(warn, …)` is `tracing::warn!(…)` with the module's path in `beamlink` as its target.
#[macro_export]
macro_rules! log {
    ($level:ident, $($line:tt)+) => {{
        const PATH: &str = module_path!();
        const BYTES: [u8; $crate::log::target_len(PATH)] = $crate::log::target(PATH);
        tracing::$level!(target: $crate::log::as_str(&BYTES), $($line)+)
    }};
}

const ROOT: &[u8] = b"beamlink";

/// Returns `::cluster::driver` for `beamlink_node::cluster::driver`.
const fn after_crate(path: &str) -> &[u8] {
    let mut rest = path.as_bytes();
    while let [first, after @ ..] = rest {
        if *first == b':' {
            break;
        }
        rest = after;
    }
    rest
}

/// Returns the length of [`target`].
pub const fn target_len(path: &str) -> usize {
    ROOT.len() + after_crate(path).len()
}

/// Returns a module path with `beamlink` in place of its crate.
pub const fn target<const LEN: usize>(path: &str) -> [u8; LEN] {
    let mut bytes = [0; LEN];
    let (root, rest) = bytes.split_at_mut(ROOT.len());
    root.copy_from_slice(ROOT);
    rest.copy_from_slice(after_crate(path));
    bytes
}

/// Returns the result of [`target`] as a string.
pub const fn as_str(bytes: &[u8]) -> &str {
    match str::from_utf8(bytes) {
        Ok(text) => text,
        Err(_) => "beamlink",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_target_is_the_path_in_beamlink() {
        const PATH: &str = "beamlink_node::cluster::driver";
        let bytes: [u8; target_len(PATH)] = target(PATH);
        assert_eq!(as_str(&bytes), "beamlink::cluster::driver");
    }
}
