//! Remembers the input that this thread is deserializing, which is called the *source*. serde can
//! pass parts of it to a visitor only as slices. This module turns such a slice into `Bytes` that
//! share the source's memory, so that binaries are not copied.

use std::cell::RefCell;

use bytes::Bytes;

thread_local! {
    static SOURCE: RefCell<Option<Bytes>> = const { RefCell::new(None) };
}

/// A guard that restores the previous source when it is dropped.
struct Before(Option<Bytes>);

impl Drop for Before {
    fn drop(&mut self) {
        let before = self.0.take();
        // If the thread-local has already been destroyed, there is nothing to restore.
        let _ = SOURCE.try_with(|source| *source.borrow_mut() = before);
    }
}

/// Runs `read`, and meanwhile records `bytes` in `SOURCE` as the input that this thread is
/// deserializing.
pub(super) fn reading<T>(bytes: Bytes, read: impl FnOnce() -> T) -> T {
    let before = SOURCE.try_with(|source| source.borrow_mut().replace(bytes));
    let _before = Before(before.ok().flatten());
    read()
}

/// Returns whether our deserializer is running on this thread.
pub(super) fn is_reading() -> bool {
    SOURCE
        .try_with(|source| source.borrow().is_some())
        .unwrap_or_default()
}

/// Returns `part` as `Bytes`. They share the source's memory if `part` lies within it, and are a
/// copy otherwise.
pub(super) fn share(part: &[u8]) -> Bytes {
    let shared = SOURCE.try_with(|source| {
        let source = source.borrow();
        let source = source.as_ref()?;
        let (begin, part_begin) = (source.as_ptr().addr(), part.as_ptr().addr());
        let at = part_begin.checked_sub(begin)?;
        let end = at.checked_add(part.len())?;
        (end <= source.len()).then(|| source.slice(at..end))
    });
    let shared = shared.ok().flatten();
    shared.unwrap_or_else(|| Bytes::copy_from_slice(part))
}
