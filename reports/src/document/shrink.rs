//! The result of `isrlab shrink`.

use isrlab_runner::shrink::{SeedCount, Shrunk, Size};
use isrlab_runner::{ExitCode, quoted};
use itertools::Itertools;
use serde_json::json;

use super::{Block, Document, Mark, Section, Verdict};
use crate::human::{count, counted, duration};
use crate::story::ShrunkFiles;

/// Shows what failed, the sizes, the story and the files.
pub fn shrink(shrunk: &Shrunk, files: &ShrunkFiles, code: ExitCode) -> Document {
    let ShrunkFiles { story, .. } = files;
    let scenario = files.scenario.display();
    let page = files.page.display();
    let seeds = shrunk
        .other_seeds
        .map(|seeds @ SeedCount { failed, tried }| {
            let warning = if seeds.needs_luck() {
                " The failure needs lucky timing."
            } else {
                ""
            };
            format!("It also fails with {failed} of {tried} other seeds.{warning}")
        });
    let cut = (!shrunk.is_complete).then(|| {
        "The search ended early. Pass the result to `isrlab shrink` to continue.".to_owned()
    });
    let remarks = [Some(sizes(shrunk.before, shrunk.after)), seeds, cut];
    let option = if shrunk.finding.is_risk() {
        format!(" --require {}", shrunk.finding.property)
    } else {
        String::new()
    };
    let file_blocks = [
        Block::definitions([
            ("scenario", scenario.to_string()),
            ("steps and sequence diagram", page.to_string()),
        ]),
        Block::command(
            "Replay it:",
            &format!("isrlab replay {}{option}", quoted(&scenario.to_string())),
        ),
        Block::command(
            "Watch it in the browser:",
            &super::play_command(&files.scenario),
        ),
    ];
    Document {
        kind: "shrink",
        name: shrunk.scenario.name().to_owned(),
        title: shrunk.scenario.title().to_owned(),
        scope: format!(
            "minimised under {} in {}",
            shrunk.profile.name(),
            counted(shrunk.runs, "run")
        ),
        verdict: Verdict {
            mark: if code == ExitCode::Held {
                Mark::Warning
            } else {
                Mark::Inconclusive
            },
            headline: story.headline.clone(),
            remarks: remarks.into_iter().flatten().collect(),
        },
        sections: vec![
            Section::new(
                "story",
                "What happened",
                story.paragraphs.iter().map(Block::text),
            ),
            Section::new("files", "Files", file_blocks),
        ],
        data: json!({
            "scenario": shrunk.scenario.name(),
            "profile": shrunk.profile.name(),
            "finding": shrunk.finding,
            "runs": shrunk.runs,
            "complete": shrunk.is_complete,
            "before": shrunk.before,
            "after": shrunk.after,
            "other_seeds": shrunk.other_seeds,
            "story": story.paragraphs,
            "diagram": story.diagram,
            "toml": files.toml,
            "files": [scenario.to_string(), page.to_string()],
            "exit_code": code as u8,
        }),
    }
}

/// Formats the sizes as `Faults 10 → 5, brokers 3, …`.
fn sizes(before: Size, after: Size) -> String {
    let [before, after] = [before, after].map(|size| {
        [
            ("Faults", count(size.faults)),
            ("brokers", count(size.brokers)),
            ("partitions", count(size.partitions)),
            ("clients", count(size.clients)),
            ("settings", count(size.settings)),
            ("records", count(size.records)),
            ("duration", duration(size.duration_ms as f64)),
        ]
    });
    let change = |((name, before), (_, after)): ((&str, String), (&str, String))| {
        if before == after {
            format!("{name} {before}")
        } else {
            format!("{name} {before} → {after}")
        }
    };
    before.into_iter().zip(after).map(change).join(", ") + "."
}
