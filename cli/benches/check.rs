//! Measures complete searches of `check cluster`: `cargo bench -p isrlab --bench check --profile release`.

use std::process::{Command, Stdio};

use wait4::Wait4;

const SEARCHES: [&str; 5] = [
    "--disk-losses 1 --every-order",
    "--disk-losses 1 --fencings 1 --delays 2",
    "--brokers 3 --fencings 1 --delays 2",
    "--search stale-fetch-offset-fixed",
    "--search kafka-4.4-fixed",
];

fn main() {
    println!("{:42} {:>7} {:>10}", "search", "CPU s", "memory MB");
    for options in SEARCHES {
        let mut command = Command::new(env!("CARGO_BIN_EXE_isrlab"));
        command
            .args(["check", "cluster", "--quiet"])
            .args(options.split(' '))
            .stdout(Stdio::null());
        let ended = command.spawn().and_then(|child| child.wait4());
        let ended = ended.unwrap_or_else(|error| panic!("{command:?}: {error}"));
        assert!(ended.status.success(), "{command:?}: {}", ended.status);
        let cpu = (ended.rusage.utime + ended.rusage.stime).as_secs_f64();
        println!(
            "{options:42} {cpu:7.1} {:10.0}",
            ended.rusage.maxrss as f64 / 1e6
        );
    }
}
