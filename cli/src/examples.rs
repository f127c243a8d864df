//! Saves and shrinks the examples of `isrlab fuzz`.
//!
//! An *example* is a random scenario that shows one finding. Its *story* explains that finding in sentences.
//! The names of its files share a *stem*:
//!
//! - `STEM.found.toml` is the scenario as the fuzzer drew it.
//! - `STEM.toml` is the shrunk scenario, and `STEM.story.md` has the story of that.

use std::collections::BTreeMap;
use std::sync::Mutex;

use isrlab_protocol::properties::Property;
use isrlab_reports::human;
use isrlab_reports::story::{Violations, write_shrunk};
use isrlab_runner::folder::{Folder, is_plain_name};
use isrlab_runner::fuzz::Example;
use isrlab_runner::shrink::{Shrunk, shrink};
use isrlab_runner::{CheckKind, Plan, PlanResults, RunError, parallel};
use isrlab_scenarios::Scenario;
use isrlab_scenarios::file::ScenarioFile;
use isrlab_sim::engine::SimDuration;

use crate::progress::Display;
use crate::{details, interrupt};

/// The end of the file name of an example that is not shrunk.
pub(crate) const FOUND: &str = ".found.toml";

/// Writes each example, and gives it its files and its story.
/// An example that cannot be shrunk only gets a note. After an interrupt, the finished ones are kept.
///
/// Examples with the same scenario share one file. It has the name and the story of their loss, or else of the first.
///
/// # Errors
/// If a file cannot be written.
pub(crate) fn save(
    results: &PlanResults,
    examples: &mut [Example],
    folder: &mut Folder,
    display: &Display,
) -> Result<(), RunError> {
    let plan = &results.plan;
    let stems = file_stems(examples);
    write_found(plan, examples, &stems, folder)?;
    copy_inputs(plan, folder)?;

    // A shrunk example would not have the full cluster.
    if !plan.skips_shrinking() && plan.reduction().is_none() && results.is_complete() {
        let shrunk = shrink_all(plan, examples, display)?;
        write_all_shrunk(examples, &shrunk, &stems, folder)?;
    }
    Ok(())
}

/// Names each example after its finding. A repeated name gets `-2`, `-3` and so on.
fn file_stems(examples: &[Example]) -> Vec<String> {
    let mut counts: BTreeMap<String, usize> = BTreeMap::new();
    let mut stems = Vec::new();
    for Example { finding, .. } in examples {
        let name = match finding.kind {
            CheckKind::Guarantee | CheckKind::AllowedLoss => &finding.detail,
            _ => &finding.property,
        };
        let mut stem = name.replace(|c: char| !c.is_ascii_alphanumeric(), "-");

        let count = counts.entry(stem.clone()).or_default();
        *count += 1;
        if *count > 1 {
            stem += &format!("-{count}");
        }
        stems.push(stem);
    }
    stems
}

/// Writes each scenario as the fuzzer drew it, with its story if it has one.
fn write_found(
    plan: &Plan,
    examples: &mut [Example],
    stems: &[String],
    folder: &mut Folder,
) -> Result<(), RunError> {
    let mut files_by_text: BTreeMap<String, String> = BTreeMap::new();
    let mut named: Vec<_> = examples.iter_mut().zip(stems).collect();
    named.sort_by_key(|(example, _)| example.finding.id != Property::CommittedIsKept.into());
    for (example, stem) in named {
        // This can change the example's text, so it comes before the comparison.
        let text_with_story = add_story(plan, example);
        if let Some(shared) = files_by_text.get(&example.text) {
            example.files.push(shared.clone());
            continue;
        }

        let name = format!("{stem}{FOUND}");
        let mut text = text_with_story.unwrap_or_else(|_| example.text.clone());
        let mut cluster = "";
        if plan.scenario.reduction().is_some() {
            let drawn = Scenario::parse_with_inputs(&text, &name, plan.scenario.inputs().to_vec())?;
            text = plan
                .scenario
                .with_full_cluster(drawn.file().clone())
                .to_toml()?;
            cluster = ", in a small copy of this cluster";
        }
        let content = format!(
            "# isrlab fuzz drew this for {} under {}{cluster}.\n{text}",
            example.origin(),
            example.profile
        );
        folder.write(&name, content.as_bytes())?;

        files_by_text.insert(example.text.clone(), name.clone());
        example.files.push(name);
    }
    Ok(())
}

/// Copies the recorded files that the scenario reads, because the examples need them too.
pub(crate) fn copy_inputs(plan: &Plan, folder: &mut Folder) -> Result<(), RunError> {
    for input in plan.scenario.inputs() {
        if is_plain_name(&input.name) && !folder.file(&input.name).exists() {
            folder.write(&input.name, input.text.as_bytes())?;
        }
    }
    Ok(())
}

/// Shrinks the examples in parallel. An attempt that fails or is interrupted gives `None`.
fn shrink_all(
    plan: &Plan,
    examples: &[Example],
    display: &Display,
) -> Result<Vec<Option<Shrunk>>, RunError> {
    // Threads can overtake each other, so an example's index would not always grow.
    let begun = Mutex::new(0);
    let attempt = |example: &Example| {
        if interrupt::is_caught() {
            return None;
        }
        if let Ok(mut begun) = begun.lock() {
            display.begin_step("minimising example", *begun, examples.len());
            *begun += 1;
        }
        shrink_one(plan, example, display)
    };

    // No task ends the list, because that would drop the later examples that other threads have finished.
    let shrunk = parallel(plan.threads, examples.len(), |index| {
        Ok(Some(attempt(&examples[index])))
    })?;

    let finished = shrunk.iter().flatten().count();
    if interrupt::is_caught() && finished < examples.len() {
        let all = human::counted(examples.len(), "example");
        display.note(&format!(
            "note: minimised {finished} of {all} before the interrupt; the others are saved as they were found"
        ));
    }
    Ok(shrunk)
}

fn shrink_one(plan: &Plan, example: &Example, display: &Display) -> Option<Shrunk> {
    let shrunk = example.scenario(plan).and_then(|scenario| {
        let profile = &scenario.profiles()[0];
        let finding = example.finding_in_text(plan);
        shrink(
            &scenario,
            &plan.scenario,
            profile,
            &finding,
            interrupt::control(),
        )
    });
    if interrupt::is_caught() {
        return None;
    }

    if let Err(error) = &shrunk {
        // So far, the only file is that of `write_found`.
        let file = &example.files[0];
        display.note(&format!("note: {file} is not minimised: {error}"));
    }
    shrunk.ok()
}

/// Writes each distinct shrunk scenario, and makes it the first file of its examples.
fn write_all_shrunk(
    examples: &mut [Example],
    shrunk: &[Option<Shrunk>],
    stems: &[String],
    folder: &mut Folder,
) -> Result<(), RunError> {
    for (index, (example, smallest)) in examples.iter_mut().zip(shrunk).enumerate() {
        let Some(smallest) = smallest else { continue };

        let is_same = |other: &Shrunk| untitled(other) == untitled(smallest);
        let earlier = shrunk[..index]
            .iter()
            .position(|other| other.as_ref().is_some_and(is_same));
        let stem = &stems[earlier.unwrap_or(index)];
        let name = format!("{stem}.toml");
        let story = details::story_of_shrunk(smallest)?;
        example.story.clone_from(&story.paragraphs);
        if earlier.is_none() {
            folder.add(&format!("{stem}.story.md"))?;
            write_shrunk(smallest, story, &folder.add(&name)?, Violations::Unexpected)?;
        }

        example.files.insert(0, name);
        example.other_seeds = smallest.other_seeds;
        example.fails_without_faults = smallest.fails_without_faults;
    }
    Ok(())
}

/// Returns a shrunk scenario without its title, which only names the finding.
fn untitled(shrunk: &Shrunk) -> ScenarioFile {
    ScenarioFile {
        title: String::new(),
        ..shrunk.scenario.file().clone()
    }
}

/// Runs an example again, and sets its story. Returns its text with that story as `about`.
fn add_story(plan: &Plan, example: &mut Example) -> Result<String, RunError> {
    let mut scenario = example.scenario(plan)?;
    let profile = &scenario.profiles()[0].clone();
    let finding = example.finding_in_text(plan);

    let fails_without_faults = example.fails_without_faults;
    let mut story = details::story(&scenario, profile, &finding, fails_without_faults)?;
    if story.is_none() {
        // The search ended the load early, and later events hide the finding.
        let mut file = scenario.file().clone();
        file.duration = SimDuration::from_nanos(example.duration_ns).into();
        scenario = scenario.with_file(file).map_err(RunError::refused)?;
        example.text = scenario.source_text().to_owned();
        story = details::story(&scenario, profile, &finding, fails_without_faults)?;
    }

    let story = story.ok_or_else(|| RunError::refused("the run does not have the finding"))?;
    let file = ScenarioFile {
        about: Some(story.text()),
        seed: Some(scenario.seed()),
        ..scenario.file().clone()
    };
    example.story = story.paragraphs;
    file.to_toml().map_err(RunError::refused)
}
