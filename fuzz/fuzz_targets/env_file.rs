#![no_main]

#[path = "../../tests/corpus/private.rs"]
mod private;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| private::env_file(bytes));
