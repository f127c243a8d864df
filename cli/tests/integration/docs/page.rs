//! Follows a Markdown page as a reader would.
//!
//! - A fenced block is a file if the text before it ends with its name in backticks and a colon.
//! - A command starts with `isrlab`. It is indented, in a `sh` block or in backticks. It must exit
//!   with 0, unless the last line of prose before its block gives another code. "exits with N"
//!   applies to the last command of the block, and "exit with N" to all of its commands.
//! - Every line of such a block can be pasted into bash and zsh, so it has no comment and no glob.
//! - A command has no single quotes, which Windows cmd does not know.
//! - A `text` block shows whole paragraphs of the previous command's output, and
//!   `SNAPSHOTS=overwrite` updates them. A block after an HTML comment belongs to another test.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::ops::Range;

use isrlab_scenarios::library;
use snapbox::{Data, assert_data_eq};

use crate::common::{Lab, root, split_words, unwrapped};

/// Commands with one of these words need Java, a browser or Dask, so they are only parsed.
const NEED_OTHER_PROGRAMS: [&str; 4] = ["reproduce", "play", "explore", "--on"];

enum PageItem<'a> {
    File {
        name: &'a str,
        content: &'a str,
    },
    Command(Command),
    /// A line of an indented block or a `sh` block, whichever program it runs.
    ShellLine(String),
    /// The position of a block's content in the page, in bytes.
    Output(Range<usize>),
}

struct Command {
    line: String,
    exit_code: i32,
    /// The file after `>`.
    stdout_file: Option<String>,
    /// Whether a sentence only names the command, as in `isrlab fuzz` or `isrlab check MODEL`.
    is_mention: bool,
}

impl Command {
    fn parse(code: &str, is_inline: bool, exit_code: i32) -> Option<Self> {
        let code = unwrapped(code).replace("cargo run -- ", "isrlab ");
        // A condition in quotes has that sign too.
        let redirection = code
            .rsplit_once(" > ")
            .filter(|(_, file)| !file.contains('"'));
        let (line, file) = redirection.unwrap_or((code.as_str(), ""));
        let arguments = line.strip_prefix("isrlab ")?;
        let is_placeholder = |word: &str| word.chars().all(|c| c.is_ascii_uppercase());
        let has_placeholder = arguments.split(' ').any(is_placeholder);
        let is_bare = !arguments.contains(' ') && !["list", "schema"].contains(&arguments);
        Some(Command {
            line: if has_placeholder {
                format!("isrlab {}", arguments.split(' ').next()?)
            } else {
                line.to_owned()
            },
            exit_code,
            stdout_file: (!file.is_empty()).then(|| file.to_owned()),
            is_mention: has_placeholder || is_inline && is_bare,
        })
    }
}

/// Returns the digit after the last `phrase` in a line of prose. A table row states no exit code.
fn stated_exit_code(prose: &str, phrase: &str) -> Option<i32> {
    if prose.starts_with('|') {
        return None;
    }
    let (_, rest) = prose.rsplit_once(phrase)?;
    rest.get(..1)?.parse().ok()
}

/// Returns the lines and commands of a block. `introduction` is the last line of prose before it.
fn block_commands(introduction: &str, block: &str) -> Vec<PageItem<'static>> {
    let code_of_all = stated_exit_code(introduction, "exit with ").unwrap_or(0);
    let code_of_last = stated_exit_code(introduction, "exits with ").unwrap_or(code_of_all);

    let block = block.replace(" \\\n", " ");
    let lines: Vec<&str> = block.trim_end().lines().collect();
    let mut items = Vec::new();
    for (index, line) in lines.iter().copied().enumerate() {
        let is_last = index + 1 == lines.len();
        let exit_code = if is_last { code_of_last } else { code_of_all };
        items.push(PageItem::ShellLine(line.to_owned()));
        items.extend(Command::parse(line, false, exit_code).map(PageItem::Command));
    }
    items
}

/// Returns the commands of a text without fences: those in backticks and those in indented blocks.
fn prose_commands(text: &str) -> Vec<PageItem<'static>> {
    let mut items = Vec::new();
    let mut introduction = "";
    let mut block = String::new();
    for line in text.lines() {
        if line.starts_with("    ") {
            block.push_str(line);
            block.push('\n');
        } else if !line.trim().is_empty() {
            items.extend(block_commands(introduction, &block));
            block.clear();
            introduction = line;
            for span in line.split('`').skip(1).step_by(2) {
                items.extend(Command::parse(span, true, 0).map(PageItem::Command));
            }
        }
    }
    items.extend(block_commands(introduction, &block));
    items
}

/// Checks that a line has no comment and no glob. Interactive zsh passes a comment to the program,
/// and rejects a glob that matches no file.
fn assert_can_be_pasted(line: &str) {
    // A loop over files has a pattern on purpose.
    if line.trim_start().starts_with("for ") {
        return;
    }

    let mut open_quote = None;
    for character in line.chars() {
        if open_quote == Some(character) {
            open_quote = None;
        } else if open_quote.is_none() {
            assert!(
                !matches!(character, '#' | '*' | '?' | '['),
                "unquoted `{character}` in: {line}"
            );
            if matches!(character, '\'' | '"') {
                open_quote = Some(character);
            }
        }
    }
}

fn steps(page: &str) -> Vec<PageItem<'_>> {
    let mut steps = Vec::new();
    let mut rest = page;
    while let Some((prose, block)) = rest.split_once("\n```") {
        steps.extend(prose_commands(prose));
        let (language, block) = block.split_once('\n').expect("the block has lines");
        let (content, after) = block.split_once("\n```").expect("the block ends");
        let prose = prose.trim_end();
        if language == "sh" {
            let introduction = prose.lines().next_back().unwrap_or("");
            steps.extend(block_commands(introduction, content));
        } else if language == "text" && !prose.ends_with("-->") {
            let start = page.len() - block.len();
            steps.push(PageItem::Output(start..start + content.len()));
        } else if let Some(sentence) = prose.strip_suffix("`:") {
            let name = sentence.rsplit('`').next().unwrap();
            steps.push(PageItem::File { name, content });
        }
        rest = after;
    }
    steps.extend(prose_commands(rest));
    steps
}

/// Replaces each paragraph of `shown` with the most similar one of `output`.
fn excerpt(output: &str, shown: &str) -> String {
    let closest = shown.split("\n\n").map(|wanted| {
        let words: BTreeSet<_> = wanted.split_whitespace().collect();
        let distance = |paragraph: &&str| {
            let other: BTreeSet<_> = paragraph.split_whitespace().collect();
            // A fraction, in thousandths. A plain count would favour any short paragraph.
            1_000 * words.symmetric_difference(&other).count() / words.union(&other).count().max(1)
        };
        output
            .trim_end()
            .split("\n\n")
            .min_by_key(distance)
            .unwrap()
    });
    closest.into_iter().collect::<Vec<_>>().join("\n\n")
}

/// Makes a command independent of the machine's speed and of the current folder.
fn repeatable(line: &str) -> Vec<String> {
    let mut words: Vec<_> = split_words(line).skip(1).map(str::to_owned).collect();
    for word in &mut words {
        if word.starts_with("kafka/") {
            *word = root().join(&word).display().to_string();
        }
    }
    if let Some(index) = words.iter().position(|word| word == "--budget") {
        words.drain(index..index + 2);
    }
    if words[0] == "fuzz" && !line.contains("--seeds") {
        words.push("--seeds=4".into());
    }
    if words[0] == "check" && line.contains("--rule") && !line.contains("--timeout") {
        words.push("--timeout=1h".into());
    }
    words
}

/// Follows pages in one folder, and runs each distinct command once.
pub(crate) struct PageRunner {
    pub lab: Lab,
    /// Options to append, by command line.
    extra_options: BTreeMap<&'static str, &'static str>,
    /// The standard output of each command line.
    pub outputs: BTreeMap<String, String>,
}

impl PageRunner {
    pub(crate) fn new(extra_options: &[(&'static str, &'static str)]) -> Self {
        PageRunner {
            lab: Lab::new(),
            extra_options: extra_options.iter().copied().collect(),
            outputs: BTreeMap::new(),
        }
    }

    /// Saves the page's files, runs its commands and compares their output with the page.
    #[track_caller]
    pub(crate) fn follow(&mut self, page: &str) {
        let path = root().join(page);
        let text = fs::read_to_string(&path).unwrap();
        let mut last_output = None;
        let mut blocks = Vec::new();
        for step in steps(&text) {
            match step {
                PageItem::File { name, content } => self.lab.write(name, content),
                PageItem::Command(command) => last_output = self.run(&command).or(last_output),
                PageItem::ShellLine(_) => {}
                PageItem::Output(range) => {
                    let output = last_output.as_ref().expect("a command precedes its output");
                    blocks.push((range.clone(), excerpt(output, &text[range])));
                }
            }
        }
        assert!(last_output.is_some(), "no command of {page} ran");
        let mut actual = text;
        for (range, block) in blocks.into_iter().rev() {
            actual.replace_range(range, &block);
        }
        assert_data_eq!(actual, Data::read_from(&path, None).raw());
    }

    /// Returns the standard output, or `None` if the command is left to [`parse_commands`].
    fn run(&mut self, command: &Command) -> Option<String> {
        let line = &command.line;
        if command.is_mention
            || line
                .split(' ')
                .any(|word| NEED_OTHER_PROGRAMS.contains(&word))
        {
            return None;
        }
        let output = self.outputs.entry(line.clone()).or_insert_with(|| {
            let extra = self.extra_options.get(line.as_str()).unwrap_or(&"");
            let words = repeatable(&format!("{line} {extra}"));
            let words: Vec<_> = words.iter().map(String::as_str).collect();
            self.lab.run(&words).code(command.exit_code).out
        });
        if let Some(file) = &command.stdout_file {
            self.lab.write(file, &output);
        }
        Some(output.clone())
    }

    /// Checks output that a page describes, but does not show. Any run of spaces and line breaks counts as one space.
    #[track_caller]
    pub(crate) fn assert_printed(&self, line: &str, quotes: &[&str]) {
        let output = unwrapped(&self.outputs[line]);
        for quote in quotes {
            assert!(output.contains(quote), "missing \"{quote}\" in: {output}");
        }
    }

    /// Compares a figure that a command drew with its copy in the repository.
    #[track_caller]
    pub(crate) fn assert_drew(&self, figure: &str, copy: &str) {
        assert_data_eq!(
            self.lab.read(figure),
            Data::read_from(&root().join(copy), None).raw()
        );
    }
}

/// Checks the quoting, options and built-in scenarios of the commands in `texts`, and returns the number of distinct commands.
pub(crate) fn parse_commands(texts: &[String]) -> usize {
    let mut lines = BTreeSet::new();
    for step in texts.iter().flat_map(|text| steps(text)) {
        match step {
            PageItem::Command(command) => {
                assert!(
                    !command.line.contains('\''),
                    "single quotes in: {}",
                    command.line
                );
                lines.insert(command.line);
            }
            PageItem::ShellLine(line) => assert_can_be_pasted(&line),
            PageItem::File { .. } | PageItem::Output(_) => {}
        }
    }

    let lab = Lab::new();
    for line in &lines {
        // clap rejects an unknown option or an invalid value before it reaches `--help`.
        lab.run_line(&format!("{line} --help")).code(0);
        if let [
            _,
            "replay" | "sweep" | "trace" | "play" | "reproduce" | "show",
            name,
            ..,
        ] = line.split(' ').collect::<Vec<_>>()[..]
            && !name.starts_with('-')
            && !name.ends_with(".toml")
            && !name.starts_with("isrlab-out/")
            && library().iter().all(|entry| entry.name != name)
        {
            // It may be a rule or a profile.
            lab.run(&["show", name]).code(0);
        }
    }
    lines.len()
}

#[test]
fn a_wrong_page_fails() {
    let passes = |text: &str| {
        std::panic::catch_unwind(|| {
            let mut reader = PageRunner::new(&[]);
            reader.lab.write("page.md", text);
            parse_commands(&[text.to_owned()]);
            reader.follow(reader.lab.path("page.md").to_str().unwrap());
            // With `SNAPSHOTS=overwrite`, wrong output changes the page.
            assert_eq!(reader.lab.read("page.md"), text);
        })
        .is_ok()
    };
    let right = "    isrlab show rejoin-wait\n\n```text\n[parameters]\nwait = \"5s\"\n```\n";
    assert!(passes(right));
    assert!(!passes(&right.replace("5s", "6s")));

    let block = "    isrlab show healthy\n    isrlab replay missing.toml\n";
    assert!(passes(&format!("The last exits with 2:\n\n{block}")));
    assert!(!passes(&format!("Both exit with 2:\n\n{block}")));

    for wrong in [
        "It exits with 1:\n\n    isrlab show healthy",
        "It exits with 1:\n\n```sh\nisrlab show healthy\n```",
        "    cargo build # a comment",
        "```sh\nls *.toml\n```",
        "    isrlab show 'healthy'",
        "| `isrlab replay missing.toml` |",
        "Try `isrlab play --no-such-option`.",
        "```sh\nisrlab play \\\n  --seed many\n```",
        "    isrlab reproduce no-such-scenario --kafka 4.4.0",
    ] {
        assert!(!passes(&format!("{right}\n{wrong}\n")), "{wrong}");
    }
}
