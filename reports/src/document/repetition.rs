//! The result of `isrlab replay FOLDER`: one more check, which says whether the tables are identical.

use isrlab_runner::folder::{Folder, Original};
use isrlab_runner::{CheckTotal, Fact, Foreseen, Observation, Observed, Outcome, Policy, VERSION};
use itertools::Itertools;
use serde_json::json;

use super::{Document, Entry, Headline};
use crate::explanation::Label;
use crate::human::{counted, plural};
use crate::table::compare::{self, Agreement};

impl Document {
    /// Compares the tables of a finished repetition with the `original` ones. Adds the result to the document, and to
    /// the `checks` of the command. A difference fails the command, and the other checks keep their effect.
    pub fn add_repetition(
        &mut self,
        original: &Original,
        repeated: &Folder,
        checks: &mut Vec<CheckTotal>,
    ) {
        let tables = compare::tables(original, repeated);
        let worst = tables.iter().map(|table| table.agreement).max();
        let worst = worst.unwrap_or(Agreement::Identical);
        let shown = tables
            .iter()
            .filter(|table| table.agreement == worst)
            .collect_vec();

        let path = original.path.display();
        let all = counted(tables.len(), "table");
        let (result, text, remark) = match worst {
            Agreement::Identical => (
                Observed::Held,
                format!(
                    "{} identical in {path} and its repetition",
                    plural(tables.len(), "table is", "tables are")
                ),
                "The tables are identical.",
            ),
            Agreement::SameValues => (
                Observed::Noted,
                format!(
                    "every value in the tables of {path} was repeated, but their bytes are not identical"
                ),
                "The tables have the same values.",
            ),
            Agreement::Different => (
                Observed::Violated(Foreseen::No),
                format!(
                    "the repetition differs from {path} in {} of {all}",
                    shown.len()
                ),
                "The tables differ.",
            ),
        };

        let details = shown.iter().filter(|table| !table.detail.is_empty());
        let details = details
            .map(|table| format!("{} {}", table.name, table.detail))
            .collect_vec();
        let observation = Observation::new(Fact::TablesIdentical, result, details.join("\n"));
        let total = CheckTotal::new(observation, &Policy::default());

        let mut entry = Entry::new(total.outcome.into(), text);
        for detail in details {
            entry.add(Label::Got, detail);
        }
        if worst != Agreement::Identical {
            entry.add(Label::Why, versions(original));
            if original.has_edited_plan {
                entry.add(Label::Why, "plan.json was changed after isrlab wrote it.");
            }
        } else if original.version != VERSION {
            entry.text += &format!(" (by isrlab {}, and now {VERSION})", original.version);
        }
        self.checks.push(entry);

        checks.push(total);
        let outcome = Outcome::of(&*checks);
        match &mut self.verdict {
            Some(verdict) if verdict.outcome.exit_code() == outcome.exit_code() => {
                verdict.remarks.push(remark.to_owned());
            }
            verdict => *verdict = Some(Headline::new(outcome, "the tables differ")),
        }
        if worst == Agreement::Different
            && original.version != VERSION
            && let Some(verdict) = &mut self.verdict
        {
            verdict
                .remarks
                .push("Another version of isrlab wrote the folder.".to_owned());
        }

        self.data["repetition"] = json!({
            "folder": path.to_string(),
            "version": original.version,
            "exit_code": original.manifest.results_exit_code(),
            "identical": worst == Agreement::Identical,
            "tables": tables,
        });
    }
}

/// Says whether another version of isrlab can explain a difference.
fn versions(original: &Original) -> String {
    let version = &original.version;
    if version != VERSION {
        format!(
            "The version differs: isrlab {version} wrote the folder, and this is {VERSION}. \
             Versions differ in what they simulate and compute; CHANGELOG.md lists the changes. \
             To get the same tables, use isrlab {version}."
        )
    } else if original.has_first_format {
        format!("An earlier build of isrlab {version} wrote the folder, in an older format.")
    } else {
        format!("The version is the same: isrlab {version}.")
    }
}
