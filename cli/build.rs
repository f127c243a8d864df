//! Makes a debug build of the program start faster on Linux.

fn main() {
    println!("cargo::rerun-if-changed=build.rs");

    // Unoptimised code has over 200,000 addresses, which the loader must adjust if the program is position-independent.
    // That takes a fifth of a short command, and the tests start thousands of those.
    let is = |variable, value| std::env::var(variable).is_ok_and(|actual| actual == value);
    if is("PROFILE", "debug") && is("TARGET", "x86_64-unknown-linux-gnu") {
        println!("cargo::rustc-link-arg-bins=-no-pie");
    }
}
