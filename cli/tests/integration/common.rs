//! Each test has a folder and a command of its own.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use serde_json::Value;
use tempfile::TempDir;

/// Returns the top folder of the repository.
pub(crate) fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap()
}

/// Folders with generated or downloaded files.
pub(crate) const SKIPPED_FOLDERS: [&str; 5] = [
    "artifacts",
    "corpus",
    "target",
    "node_modules",
    "isrlab-out",
];

/// Returns a path that no user of any system can create, because the name of its folder is too long.
pub(crate) fn impossible_path() -> String {
    format!("{}/file", "x".repeat(300))
}

/// Returns the files in `folder` and below, in no fixed order.
pub(crate) fn files(folder: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in folder.read_dir().unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_name().unwrap().to_string_lossy();
        let is_hidden = name.starts_with('.') && name != ".ci" && name != ".github";
        // The Finder of macOS leaves this file in each folder that it shows.
        if path.is_file() && name != ".DS_Store" {
            found.push(path);
        } else if path.is_dir() && !is_hidden && !SKIPPED_FOLDERS.contains(&&*name) {
            found.extend(files(&path));
        }
    }
    found
}

/// A folder of its own, in which commands run.
pub(crate) struct Lab {
    folder: TempDir,
}

/// The exit code and output of a command.
pub(crate) struct Got {
    pub command: String,
    pub code: i32,
    pub out: String,
    pub err: String,
}

impl Lab {
    /// Copies the files in and below a folder of the repository. Their names must differ.
    pub(crate) fn with_files_of(folder: &str) -> Lab {
        let lab = Lab::new();
        for path in files(&root().join(folder)) {
            let copy = lab.path(path.file_name().unwrap().to_str().unwrap());
            assert!(!copy.exists(), "another file has the name of {path:?}");
            std::fs::copy(path, copy).unwrap();
        }
        lab
    }

    pub(crate) fn new() -> Self {
        Lab {
            folder: tempfile::tempdir().expect("a folder for the test"),
        }
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    pub(crate) fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        std::fs::write(self.path(name), content).unwrap_or_else(|error| panic!("{name}: {error}"));
    }

    pub(crate) fn read(&self, name: &str) -> String {
        String::from_utf8(self.bytes(name)).unwrap_or_else(|error| panic!("{name}: {error}"))
    }

    pub(crate) fn json(&self, name: &str) -> Value {
        serde_json::from_str(&self.read(name)).unwrap_or_else(|error| panic!("{name}: {error}"))
    }

    /// Returns the rows of a CSV file, each by the names of the columns.
    pub(crate) fn rows(&self, name: &str) -> Vec<BTreeMap<String, String>> {
        let reader = csv::Reader::from_path(self.path(name)).expect(name);
        reader.into_deserialize().map(Result::unwrap).collect()
    }

    pub(crate) fn bytes(&self, name: &str) -> Vec<u8> {
        std::fs::read(self.path(name)).unwrap_or_else(|error| panic!("{name}: {error}"))
    }

    /// The names in a folder, in order.
    pub(crate) fn names(&self, folder: &str) -> Vec<String> {
        let entries = std::fs::read_dir(self.path(folder))
            .unwrap_or_else(|error| panic!("{folder}: {error}"));
        let mut names: Vec<String> = entries
            .map(|entry| entry.unwrap().file_name().to_string_lossy().into_owned())
            .collect();
        names.sort();
        names
    }

    /// The command, to be given more.
    pub(crate) fn command(&self, args: &[&str]) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_isrlab"));
        command
            .args(args)
            .current_dir(self.folder.path())
            .env_remove("RUST_BACKTRACE")
            .env_remove("GITHUB_ACTIONS");
        command
    }

    pub(crate) fn run(&self, args: &[&str]) -> Got {
        let output = self.command(args).output().expect("the command starts");
        Got::of(args.join(" "), output)
    }

    /// Runs a command line as it is printed for people, `isrlab …`.
    pub(crate) fn run_line(&self, line: &str) -> Got {
        let words: Vec<&str> = split_words(line).collect();
        assert_eq!(words[0], "isrlab", "{line}");
        self.run(&words[1..])
    }
}

/// Splits a command line at spaces. A text in quotes is one word.
pub(crate) fn split_words(line: &str) -> impl Iterator<Item = &str> {
    let quotes = ['\'', '"'];
    let mut open = None;
    let words = line.split(move |c: char| {
        if open == Some(c) {
            open = None;
        } else if open.is_none() && quotes.contains(&c) {
            open = Some(c);
        }
        c.is_whitespace() && open.is_none()
    });
    words.filter(|word| !word.is_empty()).map(move |word| {
        let inner = |quote| word.strip_prefix(quote)?.strip_suffix(quote);
        quotes.into_iter().find_map(inner).unwrap_or(word)
    })
}

impl Got {
    pub(crate) fn of(command: String, output: Output) -> Self {
        let text = |bytes: Vec<u8>| String::from_utf8(bytes).expect("the output is UTF-8");
        let code = output.status.code().unwrap_or(-1);

        // Any command can be slow enough on a busy machine to show its progress.
        let is_progress = |line: &str| {
            let after_number = line.trim_start_matches(|c: char| c.is_ascii_digit());
            line.starts_with("still ") || after_number.starts_with(" %: ")
        };
        let err = text(output.stderr);
        let lines = err.split_inclusive('\n');
        let got = Got {
            command,
            code,
            out: text(output.stdout),
            err: lines.filter(|line| !is_progress(line)).collect(),
        };
        assert!(!got.err.contains("panicked"), "{}", got.shown());
        got
    }

    /// Returns the last paragraph of the output.
    pub(crate) fn verdict(&self) -> &str {
        self.out.rsplit("\n\n").next().unwrap().trim_end()
    }

    /// All of it, between fences.
    pub(crate) fn shown(&self) -> String {
        let Got {
            command,
            code,
            out,
            err,
        } = self;
        format!(
            "isrlab {command}\nexit code {code}, stdout\n~~~\n{out}\n~~~\nstderr\n~~~\n{err}\n~~~\n"
        )
    }

    #[track_caller]
    pub(crate) fn code(self, wanted: i32) -> Self {
        assert!(
            self.code == wanted,
            "wanted exit code {wanted}, got\n{}",
            self.shown()
        );
        self
    }

    /// The text may be wrapped or aligned in the output.
    #[track_caller]
    pub(crate) fn out_has(self, wanted: &str) -> Self {
        assert!(
            self.out.contains(wanted) || unwrapped(&self.out).contains(wanted),
            "wanted in stdout\n~~~\n{wanted}\n~~~\ngot\n{}",
            self.shown()
        );
        self
    }

    #[track_caller]
    pub(crate) fn out_lacks(self, unwanted: &str) -> Self {
        assert!(
            !unwrapped(&self.out).contains(unwanted),
            "not wanted in stdout\n~~~\n{unwanted}\n~~~\ngot\n{}",
            self.shown()
        );
        self
    }

    #[track_caller]
    pub(crate) fn err_has(self, wanted: &str) -> Self {
        assert!(
            self.err.contains(wanted),
            "wanted in stderr\n~~~\n{wanted}\n~~~\ngot\n{}",
            self.shown()
        );
        self
    }

    #[track_caller]
    pub(crate) fn out_is(self, wanted: &str) -> Self {
        assert!(
            self.out == wanted,
            "wanted as stdout\n~~~\n{wanted}\n~~~\ngot\n{}",
            self.shown()
        );
        self
    }

    #[track_caller]
    pub(crate) fn err_is(self, wanted: &str) -> Self {
        assert!(
            self.err == wanted,
            "wanted as stderr\n~~~\n{wanted}\n~~~\ngot\n{}",
            self.shown()
        );
        self
    }

    #[track_caller]
    pub(crate) fn json(&self) -> Value {
        serde_json::from_str(&self.out)
            .unwrap_or_else(|error| panic!("not JSON: {error}\n{}", self.shown()))
    }
}

/// Replaces every run of white space with one blank.
pub(crate) fn unwrapped(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Returns the first entry of `checks` with this name.
#[track_caller]
pub(crate) fn total<'a>(results: &'a Value, name: &str) -> &'a Value {
    let checks = &results["checks"];
    let found = checks
        .as_array()
        .unwrap()
        .iter()
        .find(|total| total["check"]["name"] == name);
    found.unwrap_or_else(|| panic!("no {name} in {checks}"))
}

/// Checks that an object has exactly these fields.
#[track_caller]
pub(crate) fn has_fields(value: &Value, wanted: &[&str]) {
    let object = value
        .as_object()
        .unwrap_or_else(|| panic!("wanted an object, got\n~~~\n{value:#}\n~~~"));
    let mut got: Vec<&str> = object.keys().map(String::as_str).collect();
    let mut wanted = wanted.to_vec();
    got.sort_unstable();
    wanted.sort_unstable();
    assert!(
        got == wanted,
        "wanted fields\n~~~\n{wanted:#?}\n~~~\ngot\n~~~\n{got:#?}\n~~~"
    );
}

/// A small scenario that is over in no time: one partition, two replicas, 3 s.
pub(crate) const SMALL: &str = r#"title = "small"
duration = "3s"
brokers = 2
compare = ["post-4485"]

[[topic]]
name = "orders"
replicas = [1, 2]

[[producer]]
name = "p"
topic = "orders"
arrivals = { kind = "poisson", mean = "10ms" }
"#;

/// Elections in quick succession, after which a replica has other records below its high watermark than the
/// others: the leader had counted records that it had to cut. With KRaft an election of the sitting leader changes
/// nothing, so there it does not happen.
pub(crate) const KAFKA_13141: &str = r#"title = "a leader counts records that a follower has to cut"
duration = "10s"
compare = ["kafka-3.9-zk", "kafka-3.9"]
defects = "KAFKA-13141"
settings = { "metadata.time" = "0s", "metadata.partition.time" = "0s" }

[[broker]]
id = 1
"first.fetch" = "1ms"

[[broker]]
id = 2
"first.fetch" = "1ms"

[[broker]]
id = 3
"first.fetch" = "1ms"

[[topic]]
name = "orders"
replicas = [1, 2, 3]

[[producer]]
name = "p"
topic = "orders"
acks = "all"
"client.version" = "0.11"
arrivals = { kind = "constant", first = "5ms", interval = "10ms" }

[link.follower]
"request.latency" = "0s"
"response.latency" = "40ms"

[link.producer]
latency = "0s"

[[fault]]
name = "first"
kind = "election"
leader = 3
at = "4.05s"

[[fault]]
name = "second"
kind = "election"
leader = 1
at = "4.08s"

[[fault]]
name = "third"
kind = "election"
leader = 3
at = "4.13s"

[[fault]]
name = "again"
kind = "election"
leader = 3
at = "4.15s"
"#;

/// Checks that a CSV file is whole: CR LF after every row, and as many fields in each.
#[track_caller]
pub(crate) fn is_whole_csv(name: &str, bytes: &[u8]) {
    let text = std::str::from_utf8(bytes).expect("a CSV file is UTF-8");
    assert!(
        text.ends_with("\r\n"),
        "{name} ends within a row:\n~~~\n{}\n~~~",
        &text[text.len().saturating_sub(300)..]
    );
    let fields = |row: &str| row.split(',').count();
    let header = text.lines().next().unwrap_or_default();
    for (number, row) in text
        .lines()
        .enumerate()
        .filter(|(_, row)| !row.contains('"'))
    {
        assert!(
            fields(row) == fields(header),
            "{name}, line {}: as many fields wanted as in\n~~~\n{header}\n~~~\ngot\n~~~\n{row}\n~~~",
            number + 1
        );
    }
}
