//! Builds the *readers*, whose lag a run measures: the `[[mirror]]` and `[[share-group]]` tables.
//!
//! [`super::mirror`] converts each mirror. Share groups are converted here, except for the settings that
//! depend on the profile, which [`super::share`] adds.

use std::collections::HashSet;

use isrlab_sim::spec::{LagSpec, ShareGroupSpec};

use super::{Blueprint, claim_name, or_millis, rising_times};
use crate::document::Location;
use crate::file::{Duration, ShareGroup};
use crate::text::diagnostic::Problem;

/// Maximum number of mirrors and share groups together.
const READERS_MAX: usize = 1_000;
/// Maximum number of pairs of a member and a broker or partition, in all share groups.
const MEMBER_PAIRS_MAX: u64 = 2_000_000;
/// About how often a run compares reported lags with backlogs. More checks are finer, but take longer.
const LAG_CHECKS_PER_RUN: u64 = 1_000;

// The defaults that `ScenarioFile` and `ShareGroup` document.
const DEFAULT_TOLERANCE: u32 = 100;
const DEFAULT_DESCRIBE_INTERVAL_MS: u64 = 1_000;
const DEFAULT_MAX_POLL_RECORDS: u32 = 500;

/// Returns the mirrors and share groups, each in the order of the file.
pub(super) fn build(blueprint: &Blueprint) -> Result<LagSpec, Problem> {
    let mut lag = LagSpec {
        check_interval: super::round_up(blueprint.file.duration.0 / LAG_CHECKS_PER_RUN),
        sample_interval: blueprint.sample_every,
        last_sample: blueprint.file.duration.time(),
        tolerance: blueprint
            .file
            .lag_tolerance
            .unwrap_or(DEFAULT_TOLERANCE)
            .into(),
        ..LagSpec::default()
    };

    // Mirrors and share groups have one set of names.
    let mut names = HashSet::new();
    let mut claim = |name: &str, at: &Location| {
        if names.len() == READERS_MAX {
            return at.refuse(
                "name",
                "makes too many mirrors and share groups",
                format!("at most {READERS_MAX}"),
            );
        }
        claim_name(&mut names, name, "mirror or share group", at)
    };

    let latency = super::links::producer(blueprint).response_latency.mean();
    for (table, at) in blueprint.root.zip("mirror", &blueprint.file.mirrors) {
        claim(&table.name, at)?;
        lag.mirrors.push(super::mirror::build(
            blueprint,
            table,
            at,
            &lag.mirrors,
            latency,
        )?);
    }

    for (table, at) in blueprint
        .root
        .zip("share-group", &blueprint.file.share_groups)
    {
        claim(&table.name, at)?;
        lag.share_groups.push(share_group(blueprint, table, at)?);
    }

    let member_pairs = |group: &ShareGroupSpec| {
        let partitions = blueprint.topics[group.topic].partitions.len();
        group.members as u64 * (blueprint.brokers.len() + partitions) as u64
    };
    if lag.share_groups.iter().map(member_pairs).sum::<u64>() > MEMBER_PAIRS_MAX {
        let accepted =
            format!("at most {MEMBER_PAIRS_MAX} pairs of a member and a broker or partition");
        return blueprint
            .root
            .refuse("share-group", "is too large to simulate", accepted);
    }
    Ok(lag)
}

/// Checks and converts one `[[share-group]]` table.
fn share_group(
    blueprint: &Blueprint,
    table: &ShareGroup,
    at: &Location,
) -> Result<ShareGroupSpec, Problem> {
    let describe_gap = or_millis(table.describe_gap, 0);
    let describe_interval = or_millis(table.describe_interval, DEFAULT_DESCRIBE_INTERVAL_MS);
    if describe_gap >= describe_interval {
        let message = format!("is {describe_gap}, but `describe.interval` is {describe_interval}");
        return at.refuse("describe.gap", message, "less than `describe.interval`");
    }
    if table.release_times.is_some_and(|times| times > 1) && table.release_every.is_none() {
        let accepted = "`release.every` in the same table, to select the records";
        return at.refuse("release.times", "applies to no record", accepted);
    }

    let log_start_times = rising_times(&table.log_start_at, at.entry("log.start.at"))?;
    let alter_times = rising_times(&table.alter_at, at.entry("alter.at"))?;
    at.require_length("log.start.to", log_start_times.len())?;
    at.require_length("alter.to", alter_times.len())?;

    // Without `members`, the longer list of times decides the size of the group.
    let listed_members = table
        .process_time
        .len()
        .max(table.record_process_time.len());
    let members = table.members.unwrap_or(listed_members.max(1) as u32);
    let for_each_member = |key, times: &[Duration]| match times {
        [] | [_] => Ok(vec![or_millis(times.first().copied(), 0); members as usize]),
        _ if times.len() == members as usize => Ok(times.iter().map(|time| time.0).collect()),
        _ => {
            let message = format!(
                "has {} elements, but the group has {members} members",
                times.len()
            );
            at.refuse(key, message, "one duration, or one for each member")
        }
    };

    Ok(ShareGroupSpec {
        name: table.name.clone(),
        topic: blueprint.topic(table.topic.as_deref(), at, "topic")?,
        members,
        fetch_interval: or_millis(table.fetch_interval, 0),
        max_records: table.max_poll_records.unwrap_or(DEFAULT_MAX_POLL_RECORDS),
        process_times: for_each_member("process.time", &table.process_time)?,
        record_process_times: for_each_member("record.process.time", &table.record_process_time)?,
        start: table.start.unwrap_or_default().time(),
        release_every: table.release_every,
        release_times: table.release_times.unwrap_or(1),
        reject_every: table.reject_every,
        forget_every: table.forget_every,
        write_latency: or_millis(table.write_latency, 0),
        describe_interval,
        describe_gap,
        written_before_upgrade: table.state_version == Some(0),
        fail_overs: rising_times(&table.fail_overs, at.entry("fail.overs"))?,
        log_starts: log_start_times
            .into_iter()
            .zip(table.log_start_to.clone())
            .collect(),
        alterations: alter_times
            .into_iter()
            .zip(table.alter_to.clone())
            .collect(),
        // The settings depend on the profile, and are set later.
        ..ShareGroupSpec::default()
    })
}
