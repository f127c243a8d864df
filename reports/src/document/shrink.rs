//! The document of `isrlab shrink`, which minimises a failing scenario while it keeps the failure.

use isrlab_runner::shrink::{ReplacedFault, Shrunk, Size};
use isrlab_runner::{ExitCode, Outcome, quoted_path};
use itertools::{Itertools, chain};
use serde_json::json;

use super::{Block, Document, Headline, Section};
use crate::human::{count, counted, duration};
use crate::story::ShrunkFiles;

/// Shows what failed, the sizes, the story and the files.
pub fn shrink(shrunk: &Shrunk, files: &ShrunkFiles, code: ExitCode) -> Document {
    let story = &files.story;

    Document {
        kind: "shrink",
        name: shrunk.scenario.name().to_owned(),
        scope: format!(
            "minimised under {} in {}",
            shrunk.profile.name(),
            counted(shrunk.runs, "run")
        ),
        summary: chain!([format!("{}.", story.headline)], remarks(shrunk)).collect(),
        verdict: Some(match code {
            ExitCode::Held => Headline::new(
                Outcome::Passed,
                "isrlab minimised the scenario, and kept its failure",
            ),
            _ => Headline::new(Outcome::Incomplete, "the search was interrupted"),
        }),
        sections: vec![
            Section::new(
                "story",
                "What happened",
                story.paragraphs.iter().map(Block::text),
            ),
            Section::new("files", "Files", file_blocks(shrunk, files)),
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
            "replaced_faults": shrunk.replaced_faults,
            "story": story.paragraphs,
            "diagram": story.diagram,
            "toml": files.toml,
            "files": [files.scenario.display().to_string(), files.page.display().to_string()],
            "exit_code": code as u8,
        }),
        ..Document::default()
    }
}

/// Says how much smaller the scenario became, how reliably it fails, and whether the search finished.
fn remarks(shrunk: &Shrunk) -> Vec<String> {
    let mut remarks = vec![size_changes(shrunk.before, shrunk.after)];
    for ReplacedFault { from, to } in &shrunk.replaced_faults {
        remarks.push(format!(
            "isrlab replaced a fault of the kind {} with a plainer one of the kind {}.",
            from.name(),
            to.name()
        ));
    }
    if let Some(seeds) = shrunk.other_seeds {
        let mut remark = format!(
            "It also fails with {} of {} other seeds.",
            seeds.failed, seeds.tried
        );
        if seeds.needs_luck() {
            remark += " The failure needs lucky timing.";
        }
        remarks.push(remark);
    }

    if !shrunk.is_complete {
        remarks.push(
            "The search ended early. Pass the result to `isrlab shrink` to continue.".to_owned(),
        );
    }
    remarks
}

/// Lists the written files, and the commands that open the minimised scenario.
fn file_blocks(shrunk: &Shrunk, files: &ShrunkFiles) -> [Block; 3] {
    let scenario = files.scenario.display().to_string();
    let page = files.page.display().to_string();
    let mut replay = format!("isrlab replay {}", quoted_path(&scenario));
    if shrunk.finding.is_risk() {
        replay += &format!(" --require {}", shrunk.finding.property);
    }

    [
        Block::definitions([("scenario", scenario), ("steps and sequence diagram", page)]),
        Block::command("Replay it:", &replay),
        Block::command(
            "Watch it in the browser:",
            &super::play_command(&files.scenario),
        ),
    ]
}

/// Formats the sizes as `Faults 10 → 5, brokers 3, …`.
fn size_changes(before: Size, after: Size) -> String {
    let pairs = measures(before).into_iter().zip(measures(after));
    let mut changes = pairs.map(|((name, before), (_, after))| {
        if before == after {
            format!("{name} {before}")
        } else {
            format!("{name} {before} → {after}")
        }
    });
    changes.join(", ") + "."
}

/// Returns the name and the formatted value of each part of a scenario's size.
fn measures(size: Size) -> [(&'static str, String); 7] {
    [
        ("Faults", count(size.faults)),
        ("brokers", count(size.brokers)),
        ("partitions", count(size.partitions)),
        ("clients", count(size.clients)),
        ("settings", count(size.settings)),
        ("records", count(size.records)),
        ("duration", duration(size.duration_ms as f64)),
    ]
}
