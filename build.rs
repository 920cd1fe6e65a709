//! Sets `cfg(workspace)`, which turns the unit tests on. They need the crate `interop`, which is not published. The
//! published crate does not contain this file.

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-cfg=workspace");
}
