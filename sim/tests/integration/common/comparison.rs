//! Compares isrlab with many recordings of Kafka's classes, and shrinks each kind of finding.
//!
//! A *script* is a list of commands, separated by `; `. The recorder (`kafka/recorder`) runs it, and
//! prints a *sequence*: one line of JSON with the `script`, and Kafka's state after each step.
//! A *finding* is a step at which isrlab differs from Kafka, or at which Kafka throws.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};

use serde_json::Value;

use crate::common::vectors;

/// The release that the recorder runs scripts on.
const KAFKA_VERSION: &str = "4.4.0";
const SEPARATOR: &str = "; ";

pub(crate) struct VectorFinding {
    /// The operation and the fields that differ, without their values. Shrinking keeps the kind.
    pub(crate) kind: String,
    /// The step, and the values on both sides.
    pub(crate) detail: String,
    /// The bug of Kafka or the limit of isrlab that explains the finding. `None` fails the test.
    pub(crate) listed: Option<&'static str>,
}

/// The result of replaying one sequence in isrlab.
#[derive(Default)]
pub(crate) struct ReplayResult {
    /// The steps that were compared. A replay ends early if the two states no longer match.
    pub(crate) steps: usize,
    pub(crate) findings: Vec<VectorFinding>,
}

#[derive(Default)]
pub(crate) struct VectorComparison {
    pub(crate) sequences: usize,
    pub(crate) steps: usize,
    pub(crate) kinds: BTreeMap<(Option<&'static str>, String), FindingGroup>,
}

/// All findings of one kind, and the example with the shortest script.
pub(crate) struct FindingGroup {
    pub(crate) count: usize,
    script: String,
    detail: String,
}

impl VectorComparison {
    /// Replays each sequence of a folder. This needs no Java.
    pub(crate) fn of_folder(folder: &Path, replay: impl Fn(&Value) -> ReplayResult) -> Self {
        let mut comparison = Self::default();
        vectors::for_each(folder, |_, sequence: Value| {
            comparison.add(&sequence, replay(&sequence));
        });
        comparison
    }

    pub(crate) fn add(&mut self, sequence: &Value, replay: ReplayResult) {
        self.sequences += 1;
        self.steps += replay.steps;

        let script = sequence["script"]
            .as_str()
            .expect("a sequence has a script");
        for finding in replay.findings {
            let key = (finding.listed, finding.kind);
            let kind = self.kinds.entry(key).or_insert_with(|| FindingGroup {
                count: 0,
                script: script.to_owned(),
                detail: finding.detail.clone(),
            });
            kind.count += 1;
            if script.len() < kind.script.len() {
                kind.script = script.to_owned();
                kind.detail = finding.detail;
            }
        }
    }

    /// Shrinks the example of each kind, until no single command can be removed.
    /// This starts the recorder for `subject`, so it needs Java.
    pub(crate) fn shrink(&mut self, subject: &str, replay: impl Fn(&Value) -> ReplayResult) {
        if self.kinds.is_empty() {
            return;
        }
        let mut recorder = Recorder::start(subject);
        for ((listed, name), kind) in &mut self.kinds {
            let commands = kind.script.split(SEPARATOR).collect();
            let shortest = remove_commands(commands, |fewer| {
                let findings = replay(&recorder.record(&fewer.join(SEPARATOR))).findings;
                let same = findings
                    .into_iter()
                    .find(|finding| finding.listed == *listed && finding.kind == *name);
                same.map(|finding| kind.detail = finding.detail).is_some()
            });
            kind.script = shortest.join(SEPARATOR);
        }
    }

    /// Prints each kind with its example, and fails unless all are listed bugs or limits.
    pub(crate) fn assert_agreement(&self) {
        assert!(self.sequences > 0, "there is no sequence to compare");
        println!("{} sequences, {} steps", self.sequences, self.steps);
        for ((listed, name), kind) in &self.kinds {
            let explanation = listed.unwrap_or("DISAGREEMENT");
            println!("{explanation}: {name} ({} times)", kind.count);
            println!("    {}\n    {}", kind.script, kind.detail);
        }
        let unlisted = self.kinds.keys().filter(|(listed, _)| listed.is_none());
        assert_eq!(unlisted.count(), 0, "kinds of findings that are not listed");
    }
}

/// Removes runs of commands while `still_fails`, first long runs and then single commands.
fn remove_commands<'a>(
    mut commands: Vec<&'a str>,
    mut still_fails: impl FnMut(&[&'a str]) -> bool,
) -> Vec<&'a str> {
    let mut run = commands.len().div_ceil(2);
    loop {
        let before = commands.len();
        for start in (0..before).step_by(run).rev() {
            let mut fewer = commands.clone();
            fewer.drain(start..commands.len().min(start + run));
            if !fewer.is_empty() && still_fails(&fewer) {
                commands = fewer;
            }
        }
        if run == 1 && commands.len() == before {
            return commands;
        }
        run = run.div_ceil(2);
    }
}

/// A running `kafka/recorder/run`, which responds to each script with one sequence.
struct Recorder {
    process: Child,
    sequences: BufReader<ChildStdout>,
}

impl Recorder {
    fn start(subject: &str) -> Self {
        let program = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../kafka/recorder/run");
        let mut process = Command::new(&program)
            .args([subject, KAFKA_VERSION])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap_or_else(|error| panic!("cannot start {}: {error}", program.display()));
        let sequences = BufReader::new(process.stdout.take().unwrap());
        Self { process, sequences }
    }

    fn record(&mut self, script: &str) -> Value {
        writeln!(self.process.stdin.as_mut().unwrap(), "{script}").unwrap();
        let mut line = String::new();
        self.sequences.read_line(&mut line).unwrap();
        serde_json::from_str(&line)
            .unwrap_or_else(|error| panic!("the recorder failed on \"{script}\": {error}"))
    }
}

impl Drop for Recorder {
    fn drop(&mut self) {
        // `wait` closes the input first, which ends the recorder.
        self.process.wait().unwrap();
    }
}

#[test]
fn shrinking_keeps_only_the_commands_that_a_finding_needs() {
    let commands = vec!["a", "b", "c", "d", "e", "f", "g"];
    let needs_b_and_f = |fewer: &[&str]| fewer.contains(&"b") && fewer.contains(&"f");
    assert_eq!(remove_commands(commands, needs_b_and_f), ["b", "f"]);
}
