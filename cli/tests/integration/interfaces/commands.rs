//! Each command once. The other files cover the options and errors.

use crate::common::{Lab, SMALL};

#[test]
fn each_command_runs() {
    let lab = Lab::new();
    let failing = "[[expect]]\nthat = 'idle'\nholds = 'records_appended == 0'";
    lab.write("small.toml", SMALL);
    lab.write("failing.toml", format!("{SMALL}{failing}"));
    lab.write("module.wasm", "");
    let log =
        include_str!("../../../../kafka/logs/reports/tests/logs/cases/rejoin-by-metadata.log");
    lab.write("server.log", log);
    for (line, wanted) in [
        ("init", "mine.toml"),
        ("validate mine.toml", "valid scenario"),
        ("list", "kafka-4485"),
        ("show kafka-4485", "[[expect]]"),
        ("schema", "$schema"),
        ("completions bash", "replay"),
        ("replay small.toml --no-files", "3 s of virtual time"),
        (
            "sweep small.toml --vary duration=1s,2s --no-files",
            "2 combinations",
        ),
        ("trace small.toml --to 100ms", "Fetch"),
        ("fuzz --seeds 2 --no-files --allow all", "2 random runs"),
        ("shrink failing.toml", "records_appended"),
        (
            "check isr --followers 1 --lag 2 --start established --profile post-4485",
            "post-4485",
        ),
        ("logs server.log --verbose", "views-23"),
        ("play --export site --module module.wasm", "site"),
    ] {
        let got = lab.run_line(&format!("isrlab {line}"));
        got.code(0).out_has(wanted);
    }
    // With valid input, the first runs until it is stopped, and the second needs Java.
    for (line, wanted) in [
        ("explore isr --lag 0", "accepted are 1 to 50"),
        ("reproduce small.toml --kafka nowhere", "expected a release"),
    ] {
        let got = lab.run_line(&format!("isrlab {line}"));
        got.code(2).err_has(wanted);
    }
}
