//! Passes the optimisation level to the crate, because no `cfg` shows it.

fn main() {
    let level = std::env::var("OPT_LEVEL").expect("Cargo sets it");
    println!("cargo::rustc-env=OPT_LEVEL={level}");
    // Without such a line, each edit in the package would run this again.
    println!("cargo::rerun-if-env-changed=OPT_LEVEL");
}
