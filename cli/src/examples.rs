//! Saves and shrinks the examples of a search.

use std::collections::BTreeMap;

use isrlab_reports::story::{Story, write_shrunk};
use isrlab_runner::folder::{Folder, is_plain_name};
use isrlab_runner::fuzz::Example;
use isrlab_runner::shrink::{Shrunk, checks, shrink};
use isrlab_runner::{CheckId, CheckKind, Finding, Plan, Results, RunError, parallel};
use isrlab_scenarios::file::ScenarioFile;
use isrlab_scenarios::{Layer, Scenario};
use isrlab_sim::engine::SimDuration;

use crate::interrupt;

/// The end of the name of an example as it was drawn.
pub(crate) const FOUND: &str = ".found.toml";

/// Writes each example, and adds its files and its story to `results`. An example that cannot be shrunk only gets a `note`.
///
/// Examples with the same scenario share one file. It has the name and the story of the first.
///
/// # Errors
/// If a file cannot be written.
pub(crate) fn save(
    results: &mut Results,
    folder: &mut Folder,
    shrinks: bool,
    note: &(dyn Fn(&str) + Sync),
) -> Result<(), RunError> {
    let plan = &results.plan;
    let shrinks = shrinks && results.is_complete();
    let Some(examples) = results.search.as_mut().map(|search| &mut search.examples) else {
        return Ok(());
    };
    let mut counts: BTreeMap<String, usize> = BTreeMap::new();
    let mut stems = Vec::new();
    let mut found_files: BTreeMap<String, String> = BTreeMap::new();
    for example in examples.iter_mut() {
        let told = add_story(plan, example);
        let Example {
            finding,
            profile,
            text,
            ..
        } = &*example;
        let mut stem = match finding.kind {
            CheckKind::Guarantee | CheckKind::AllowedLoss => &finding.detail,
            _ => &finding.property,
        }
        .replace(|c: char| !c.is_ascii_alphanumeric(), "-");
        let count = counts.entry(stem.clone()).or_default();
        *count += 1;
        if *count > 1 {
            stem += &format!("-{count}");
        }
        let name = format!("{stem}{FOUND}");
        stems.push(stem);
        if let Some(shared) = found_files.get(text) {
            example.files.push(shared.clone());
            continue;
        }
        found_files.insert(text.clone(), name.clone());
        let text = told.unwrap_or_else(|_| text.clone());
        folder.write(
            &name,
            format!(
                "# isrlab fuzz drew this for {} under {profile}.\n{text}",
                example.origin()
            )
            .as_bytes(),
        )?;
        example.files.push(name);
    }
    // The examples need the recorded files that the scenario reads.
    for input in plan
        .scenario
        .inputs()
        .iter()
        .filter(|input| is_plain_name(&input.name))
    {
        if !folder.file(&input.name).exists() {
            folder.write(&input.name, input.text.as_bytes())?;
        }
    }
    let shrunk = parallel(
        plan.threads,
        if shrinks { examples.len() } else { 0 },
        |index| {
            let example = &examples[index];
            let file = &example.files[0];
            note(&format!("minimising {file} for {}", example.finding));
            let shrunk = load(plan, example).and_then(|it| {
                shrink(
                    &it,
                    &it.profiles()[0],
                    &example.finding_in_text(plan),
                    interrupt::control(),
                )
            });
            let shrunk = shrunk
                .inspect_err(|error| note(&format!("note: {file} is not minimised: {error}")));
            Ok((!interrupt::is_caught()).then_some(shrunk.ok()))
        },
    )?;
    for (index, (example, smallest)) in examples.iter_mut().zip(&shrunk).enumerate() {
        let Some(smallest) = smallest else { continue };
        let is_same = |other: &Shrunk| untitled(other) == untitled(smallest);
        let earlier = (shrunk[..index].iter()).position(|it| it.as_ref().is_some_and(is_same));
        let stem = &stems[earlier.unwrap_or(index)];
        let name = format!("{stem}.toml");
        if earlier.is_none() {
            folder.add(&format!("{stem}.story.md"))?;
            write_shrunk(smallest, &folder.add(&name)?, false)?;
        }
        example.files.insert(0, name);
        example.story = Story::of_shrunk(smallest)?.paragraphs;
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

fn load(plan: &Plan, example: &Example) -> Result<Scenario, RunError> {
    if let CheckId::Panic(_) = example.finding.id {
        return Err(RunError::refused("its run does not reach the end"));
    }
    let origin = example.files.last().map_or("example.toml", String::as_str);
    Scenario::from_layers(
        &[Layer::scenario(origin, &example.text)],
        plan.scenario.inputs().to_vec(),
        &[],
    )
    .map_err(RunError::refused)
}

/// Runs an example again, and sets its story. Returns its text with that story as `about`.
fn add_story(plan: &Plan, example: &mut Example) -> Result<String, RunError> {
    let mut scenario = load(plan, example)?;
    let profile = &scenario.profiles()[0].clone();
    let finding = example.finding_in_text(plan);
    let mut results = checks(&scenario, profile)?;
    if !Finding::all_in(&results).contains(&finding) {
        // The search ended the load early, and later events hide the finding.
        let mut file = scenario.file().clone();
        file.duration = SimDuration::from_nanos(example.duration_ns).into();
        scenario = scenario.with_file(file).map_err(RunError::refused)?;
        example.text = scenario.source_text().to_owned();
        results = checks(&scenario, profile)?;
    }
    let story = Story::of(
        &scenario,
        profile,
        &finding,
        &results,
        example.fails_without_faults,
    )?;
    let file = ScenarioFile {
        about: Some(story.text()),
        ..scenario.file().clone()
    };
    example.story = story.paragraphs;
    file.to_toml().map_err(RunError::refused)
}
