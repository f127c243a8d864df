//! Measures whole searches of `workloads/fuzz.toml`: `cargo bench -p isrlab --bench fuzz --profile release`.
//!
//! The second search is four times as long. Its peak memory should be about the same.

use std::process::{Command, Stdio};

use wait4::Wait4;

const WORKLOAD: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/benches/workloads/fuzz.toml");

fn main() {
    println!(
        "{:>7} {:>7} {:>12} {:>10}",
        "runs", "CPU s", "runs / CPU s", "memory MB"
    );
    for seeds in [16_384, 65_536] {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let mut command = Command::new(env!("CARGO_BIN_EXE_isrlab"));
        command
            .args(["fuzz", WORKLOAD, "--quiet", "--no-shrink"])
            .args(["--seeds", &seeds.to_string(), "--out"])
            .arg(folder.path())
            .stdout(Stdio::null());
        let ended = command.spawn().and_then(|child| child.wait4());
        let ended = ended.unwrap_or_else(|error| panic!("{command:?}: {error}"));
        // The search may find a known bug of Kafka.
        assert!(
            matches!(ended.status.code(), Some(0 | 1)),
            "{command:?}: {}",
            ended.status
        );
        let cpu = (ended.rusage.utime + ended.rusage.stime).as_secs_f64();
        let (speed, memory) = (f64::from(seeds) / cpu, ended.rusage.maxrss as f64 / 1e6);
        println!("{seeds:7} {cpu:7.1} {speed:12.0} {memory:10.0}");
    }
}
