#![no_main]

#[path = "../../tests/corpus/export.rs"]
mod export;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| export::event_export(bytes));
