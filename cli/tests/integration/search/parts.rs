//! Repeating an interrupted command continues it, and gives the bytes of an uninterrupted one.

use std::io::Write;
use std::process::{Command, Stdio};
use std::time::Duration;

use crate::common::{Got, Lab, SMALL};

const REPLAY: &str = "replay s.toml --seeds 10 --profile pre-4485 --profile kafka-4.4 --out out";
const SWEEP: &str = "sweep s.toml --seeds 20 --vary link.follower.latency=1ms,9ms --out out";
/// Under `post-4485`, the largest record that a broker accepts has 1,000,012 bytes.
#[cfg(unix)]
const FIND: &str = "sweep s.toml --find producer.p.record.bytes=999900..1000100 --where records_failed>0 --out out";
/// Each profile has two batches.
#[cfg(unix)]
const FUZZ: &str = "fuzz f.toml --seeds 200 --no-shrink --out out";

/// Many of its random runs lose records, so the results depend on the corpus.
const FUZZED: &str = "title = 'f'
duration = '20s'
brokers = 2
compare = ['kafka-3.9', 'kafka-4.4']
topic = [{ name = 't', replicas = [1, 2] }]
producer = [{ name = 'p', rate = '1/s', acks = 1 }]
";

fn lab() -> Lab {
    let lab = Lab::new();
    lab.write("s.toml", SMALL);
    lab.write("f.toml", FUZZED);
    lab
}

fn run(lab: &Lab, line: &str) -> Got {
    lab.run_line(&format!("isrlab {line}"))
}

/// Runs a command on one thread, and sends a signal once `is_due`. Returns `None` if the command finished first.
fn signal(lab: &Lab, line: &str, name: &str, mut is_due: impl FnMut() -> bool) -> Option<Got> {
    let mut command = lab.command(&line.split(' ').chain(["--threads=1"]).collect::<Vec<_>>());
    let mut child = command
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    while child.try_wait().unwrap().is_none() {
        if is_due() {
            // Windows has no other signal that a test can send.
            if name == "-KILL" {
                child.kill().unwrap();
            } else {
                let sent = Command::new("kill")
                    .args([name, &child.id().to_string()])
                    .status();
                assert!(sent.unwrap().success());
            }
            return Some(Got::of(line.into(), child.wait_with_output().unwrap()));
        }
        std::thread::sleep(Duration::from_millis(1));
    }
    None
}

/// Interrupts a replay or sweep after at least four runs. A busy machine may need several attempts.
fn interrupt(lab: &Lab, line: &str, name: &str, folder: &str) -> Got {
    let has_part = || lab.path(&format!("{folder}/parts/3.json")).exists();
    let is_early = || has_part() && !lab.path(&format!("{folder}/parts/19.json")).exists();
    (0..20)
        .find_map(|_| signal(lab, line, name, is_early).filter(|_| is_early()))
        .expect(line)
}

fn saved_parts(lab: &Lab) -> usize {
    lab.names("out/parts")
        .iter()
        .filter(|name| name.ends_with(".json"))
        .count()
}

fn uninterrupted(line: &str) -> (Lab, Got) {
    let lab = lab();
    let got = run(&lab, &format!("{line} --threads 3"));
    assert!(got.code <= 1, "{}", got.shown());
    (lab, got)
}

#[track_caller]
fn assert_continues(lab: &Lab, line: &str, runs_saved: usize, (whole, wanted): &(Lab, Got)) {
    run(lab, &format!("{line} --threads 2"))
        .code(wanted.code)
        .err_has(&format!(" {runs_saved} finished run"))
        .out_is(&wanted.out);
    assert_eq!(lab.names("out"), whole.names("out"));
    for name in lab.names("out") {
        let path = format!("out/{name}");
        assert!(
            !name.starts_with('.') && lab.bytes(&path) == whole.bytes(&path),
            "{name}"
        );
    }
}

#[test]
#[cfg(unix)]
#[ignore = "slow: .ci/run"]
fn replays_and_sweeps_continue_after_a_signal() {
    // `damaged_parts_are_done_again` kills a replay, and `a_part_with_a_changed_digit_is_done_again` a sweep.
    for line in [REPLAY, SWEEP, FIND] {
        let lab = lab();
        interrupt(&lab, line, "-INT", "out").code(3);
        assert_continues(
            &lab,
            line,
            lab.rows("out/summary.csv").len(),
            &uninterrupted(line),
        );
    }
}

#[test]
#[cfg(unix)]
#[ignore = "a large search: .ci/full searches"]
fn a_search_continues_with_its_corpus_after_signals() {
    let (lab, whole) = (lab(), uninterrupted(FUZZ));
    let runs_of = |part: usize| {
        let bytes = std::fs::read(lab.path(&format!("out/parts/{part}.json"))).ok()?;
        serde_json::from_slice::<serde_json::Value>(&bytes).unwrap()[1]["finished"]["runs"].as_u64()
    };
    let runs_saved = || (0..2).filter_map(runs_of).sum::<u64>() as usize;
    let signal_after = |name, delay| {
        let started = std::time::Instant::now();
        signal(&lab, FUZZ, name, || started.elapsed() > delay)
    };
    // No file shows the progress of a short search. So it advances in short steps, until it is in a second batch.
    let mut delay = Duration::from_millis(200);
    let is_in_second_batch = (0..200).any(|_| {
        let before = runs_saved();
        let was_running = signal_after("-INT", delay).is_some();
        match runs_saved().checked_sub(before) {
            Some(0..20) if was_running => delay += delay / 2,
            Some(20..100) => {}
            _ => delay /= 2,
        }
        if runs_saved() > 256 {
            signal_after("-KILL", delay / 2);
        }
        (257..380).contains(&runs_saved())
    });
    assert!(is_in_second_batch);
    assert_continues(&lab, FUZZ, runs_saved(), &whole);
}

#[test]
fn damaged_parts_are_done_again() {
    let lab = lab();
    interrupt(&lab, REPLAY, "-KILL", "out");
    let part = lab.read("out/parts/0.json");
    lab.write("out/parts/1.json", &part);
    lab.write("out/parts/2.json", &part[..part.len() / 2]);
    lab.write("out/parts/3.json", "");

    // isrlab lists each file before it writes it.
    let mut manifest = lab.json("out/manifest.json");
    let files = manifest["files"].as_array_mut().unwrap();
    files.push("summary.csv".into());
    lab.write("out/manifest.json", manifest.to_string());
    lab.write("out/summary.csv", "scenario,pro");

    assert_continues(&lab, REPLAY, saved_parts(&lab) - 3, &uninterrupted(REPLAY));
}

#[test]
fn a_part_with_a_changed_digit_is_done_again() {
    let lab = lab();
    interrupt(&lab, SWEEP, "-KILL", "out");
    let file = "out/parts/0.json";
    lab.write(
        file,
        lab.read(file)
            .replacen("\"duration_ns\":3", "\"duration_ns\":4", 1),
    );
    assert_continues(&lab, SWEEP, saved_parts(&lab) - 1, &uninterrupted(SWEEP));
}

#[test]
fn runs_with_missing_cut_or_changed_rows_are_done_again() {
    let (lab, line) = (lab(), &format!("{REPLAY} --seed 1"));
    interrupt(&lab, line, "-KILL", "out");
    std::fs::remove_file(lab.path("out/parts/timeline-0-1.csv")).unwrap();
    let cut = "out/parts/timeline-0-2.csv";
    lab.write(cut, lab.read(cut).split_inclusive('\n').next().unwrap());
    let changed = "out/parts/timeline-0-3.csv";
    lab.write(changed, lab.read(changed).replacen("00", "01", 1));
    assert_continues(&lab, line, saved_parts(&lab) - 3, &uninterrupted(line));
}

#[test]
#[ignore = "slow: .ci/run"]
fn a_changed_scenario_needs_force_only_in_a_chosen_unfinished_folder() {
    let (lab, line) = (lab(), "replay s.toml --seeds 20");
    let chosen = &format!("{line} --out out");
    interrupt(&lab, line, "-KILL", "isrlab-out/s");
    interrupt(&lab, chosen, "-KILL", "out");
    lab.write("s.toml", SMALL.replace("3s", "200ms"));
    let unfinished = || {
        let plan = lab.json("out/manifest.json")["plan_sha256"].take();
        (lab.names("out/parts"), plan)
    };
    let before = unfinished();
    run(&lab, chosen).code(2).err_has("--force");
    assert_eq!(unfinished(), before);
    for (duration_ms, force) in [(200.0, "--force"), (100.0, "")] {
        lab.write("s.toml", SMALL.replace("3s", &format!("{duration_ms}ms")));
        run(&lab, line).code(0);
        run(&lab, &format!("{chosen} {force}")).code(0);
        assert!(
            lab.rows("out/summary.csv")
                .iter()
                .all(|row| row["duration_ms"].parse() == Ok(duration_ms))
        );
        assert_eq!(
            lab.read("isrlab-out/s/summary.csv"),
            lab.read("out/summary.csv")
        );
    }
}

#[test]
fn an_error_keeps_the_finished_runs_of_an_interrupted_command() {
    let lab = lab();
    interrupt(&lab, SWEEP, "-KILL", "out");
    run(&lab, &format!("{SWEEP} --sed 1")).code(2);
    assert_eq!(lab.json("out/manifest.json")["exit_code"], 2);

    run(&lab, SWEEP).code(0).err_has("continuing after");
    assert_eq!(lab.json("out/manifest.json").get("error"), None);
}

#[test]
fn a_worker_needs_no_files_and_returns_the_local_part() {
    let (lab, elsewhere) = (lab(), Lab::new());
    let times: String = (1..300).map(|step| format!("{}\n", step * 10)).collect();
    lab.write("times.csv", format!("time_ms\n{times}"));
    let producer = "[[producer]]\nname = 'q'\narrivals = { kind = 'recorded', file = 'times.csv' }";
    lab.write("s.toml", format!("{SMALL}{producer}"));
    let line = format!("{SWEEP} --duration 4s --profile kafka-3.9");
    interrupt(&lab, &line, "-KILL", "out");
    let file = lab.read("out/parts/2.json");
    // The finished command writes the plan, and removes the parts.
    run(&lab, &line).code(0);

    let local = file[file.find('{').unwrap()..file.len() - 1].to_owned();
    let mut empty: serde_json::Value = serde_json::from_str(&local).unwrap();
    assert!(empty["finished"].as_array_mut().unwrap().pop().is_some());
    let mut command = elsewhere.command(&["worker"]);
    let mut child = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    // A worker exits when its input closes.
    let mut input = child.stdin.take().unwrap();
    writeln!(input, "{}\n{empty}", lab.read("out/plan.json").trim_end()).unwrap();
    Got::of("worker".into(), child.wait_with_output().unwrap())
        .code(0)
        .out_is(&(local + "\n"));
}

#[test]
fn the_statistics_of_a_cell_are_those_of_its_runs() {
    let (lab, _) = uninterrupted(SWEEP);
    let (runs, mut varying) = (lab.rows("out/summary.csv"), 0);
    for cell in lab.rows("out/cells.csv") {
        let assert_close = |name: &str, wanted: f64| {
            let error = (cell[name].parse::<f64>().unwrap() - wanted).abs();
            assert!(
                error < 1e-3 + 1e-6 * wanted.abs(),
                "{name} is not {wanted}: {cell:?}"
            );
        };
        if cell["unit"] == "share" {
            // Wilson's interval for 0 of 20.
            assert_close("interval_high", 0.161_125);
            continue;
        }
        let runs = runs.iter().filter(|run| run["cell"] == cell["cell"]);
        let mut values: Vec<f64> = runs.flat_map(|run| run[&cell["metric"]].parse()).collect();
        values.sort_by(f64::total_cmp);
        assert_close("runs", values.len() as f64);
        if values.len() < 20 {
            continue;
        }
        let mean = values.iter().sum::<f64>() / 20.0;
        let deviation = (values
            .iter()
            .map(|value| (value - mean).powi(2))
            .sum::<f64>()
            / 19.0)
            .sqrt();
        assert_close("mean", mean);
        assert_close("standard_deviation", deviation);
        assert_close("min", values[0]);
        assert_close("p05", values[0] + (values[1] - values[0]) * 0.95);
        assert_close("p50", (values[9] + values[10]) / 2.0);
        assert_close("max", values[19]);
        // An interval contains Student's, and equal values have none.
        if let Ok(high) = cell["interval_high"].parse::<f64>() {
            let students = mean + 2.093_024 * deviation / 20f64.sqrt();
            assert!(
                values[0] < values[19] && high >= students * (1.0 - 1e-6),
                "{cell:?}"
            );
            varying += usize::from(deviation > 1.0);
        }
    }
    assert!(varying >= 10, "{varying}");
}
