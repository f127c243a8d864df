//! Draws scenarios, and mutates those of a corpus.
//!
//! A new scenario is the user's cluster, or a random one, with random faults. A *mutation* takes a scenario of the
//! corpus, its *parent*, up to the time at which that reached a certain state, and draws other faults from there.
//!
//! Some scenarios begin with *noise*: a `link-jitter`, which delays each message of the brokers by a random time.
//! It makes races likely, and knows no bug. A random cluster with noise is small.
//!
//! Faults start within the *window*, which is the duration of the user's scenario, or the length of the noise.
//! A *quiet phase* without faults follows them, in which the cluster can recover.
//! The order of the draws decides which scenario a seed gets.

mod classic;
mod cluster;
mod fault;
mod random;

pub(crate) use classic::{AimedPartitions, Sequence};
use fault::{FaultContext, weight};
use isrlab_protocol::Profile;
use isrlab_protocol::profile::Fix;
use isrlab_scenarios::file::{
    Cut, Fault, FaultKind, Fuzz, Link, Packets, ScenarioFile, SearchKind,
};
use isrlab_scenarios::{LoadError, Scenario};
use isrlab_sim::engine::{SimDuration, SimTime, Streams};
use isrlab_sim::spec::ClusterSpec;
use itertools::Itertools;
use random::FuzzRandom;

use super::corpus::Parent;
use super::{Corpus, Visit};
use crate::faults::template;

/// The default of `fuzz.faults.max`, the most faults in one scenario.
const FAULTS_MAX: usize = 16;

/// One in this many seeds draws a new scenario although it could mutate one. This trades depth for variety.
const NEW_SCENARIO_ONE_IN: u64 = 5;

/// One in this many new scenarios begins with noise.
const NOISE_ONE_IN: u64 = 4;
/// The length of the noise. The faults of the scenario start within it, so a short one makes them overlap.
const NOISE_LENGTH: SimDuration = SimDuration::from_secs(25);

/// One in this many random clusters gets a mirror. The same holds for a share group, and for timestamp limits.
const EXTRAS_ONE_IN: u64 = 16;

/// Returns the scenario that `isrlab fuzz` uses without a file.
pub fn random_cluster() -> Scenario {
    let text = format!(
        "title = \"Random clusters\"\nduration = \"300s\"\ncompare = \"{}\"\nbrokers = 3\n\n\
                [[topic]]\nname = \"a\"\nreplication.factor = 3\n\n[fuzz]\nrandom.cluster = true\n",
        Profile::LATEST.name()
    );
    Scenario::parse(&text, "random").expect("the text is a valid scenario")
}

/// Returns the scenario with `fixed = "all"`, if it runs a user's ISR rule and does not set `fixed`; otherwise `None`.
///
/// A search for the faults of a rule would otherwise fail on Kafka's own bugs.
///
/// # Errors
/// If the scenario is invalid with that key.
pub fn with_default_fixes(scenario: &Scenario) -> Result<Option<Scenario>, LoadError> {
    let has_rule = scenario
        .profiles()
        .iter()
        .any(|profile| profile.custom_rule().is_some());
    if !has_rule || !scenario.file().fixed.is_empty() {
        return Ok(None);
    }
    scenario
        .with_overrides(&[("fixed", Fix::All.name())])
        .map(Some)
}

/// Draws scenarios within the limits of a scenario's `[fuzz]` table.
#[derive(Clone, Debug)]
pub struct Generator {
    base: Scenario,
    /// The file of `base` without the tables that a random run cannot use.
    template: ScenarioFile,
    limits: Fuzz,
    profile: Profile,
    is_strict: bool,
}

impl Generator {
    /// The scenarios keep the expectations and invariants of `base` that do not depend on its own faults.
    pub fn new(base: &Scenario, profile: &Profile) -> Self {
        let (mut template, limits) = template::without_faults(base, profile);
        if limits.random_cluster == Some(true) {
            // An override leaves empty tables for the default links. Those are not values of the user.
            template.links.retain(|_, link| *link != Link::default());
        }

        Generator {
            base: base.clone(),
            template,
            limits,
            profile: profile.clone(),
            is_strict: false,
        }
    }

    /// Gives a cluster with weak settings the faults that `min.insync.replicas=2` survives, as
    /// a test does. It has no effect on random clusters.
    #[must_use]
    pub(crate) fn strict(mut self, is_strict: bool) -> Self {
        self.is_strict = is_strict && !self.has_random_cluster();
        self
    }

    /// Returns the kinds of fault that it can draw.
    pub fn kinds(&self) -> Vec<FaultKind> {
        if !self.limits.kinds.is_empty() {
            let kinds = self.limits.kinds.iter().map(|kind| kind.fault_kind());
            return kinds.unique().collect();
        }

        // A random cluster gets the mirror or share group that its faults need.
        let has_mirror = self.has_random_cluster() || !self.template.mirrors.is_empty();
        let has_group = if self.has_random_cluster() {
            self.profile.share.is_some()
        } else {
            !self.template.share_groups.is_empty()
        };

        let can_happen = |kind: &FaultKind| {
            weight(*kind) > 0
                && !(*kind == FaultKind::UncleanElection && self.is_safe())
                && (has_mirror || !kind.needs_mirror())
                && (has_group || !kind.needs_share_group())
        };
        FaultKind::all()
            .iter()
            .copied()
            .filter(can_happen)
            .collect()
    }

    /// Returns the scenario of a seed. It has one profile, and its own `seed` for the simulation.
    ///
    /// With an empty corpus the scenario depends only on `seed`. Otherwise most seeds mutate a
    /// scenario of the corpus.
    ///
    /// # Errors
    /// If the settings of the base scenario contradict the profile or the random settings.
    pub fn scenario(&self, seed: u64, corpus: &Corpus) -> Result<Scenario, LoadError> {
        self.base.with_file(self.file(seed, corpus)?)
    }

    /// Like [`Self::scenario`], but does not check the faults.
    pub(super) fn file(&self, seed: u64, corpus: &Corpus) -> Result<ScenarioFile, LoadError> {
        let random = &mut FuzzRandom(Streams::new(seed).stream("fuzz", "scenario"));
        let mut kinds = self.swarm(random);
        let mut parent = corpus.choose(&mut random.0);
        if parent.is_some() && random.one_in(NEW_SCENARIO_ONE_IN) {
            parent = None;
        }

        let mut file = match parent {
            Some((parent, _)) => parent.file.clone(),
            None => self.template.clone(),
        };
        let mut faults = std::mem::take(&mut file.faults);
        // The kinds that led to a rare state can often go further.
        if random.one_in(2) {
            kinds.extend(faults.iter().map(|fault| fault.kind));
        }

        if parent.is_none() {
            // TOML has only signed integers.
            file.seed = Some(seed & i64::MAX as u64);
            let noise = self.draw_noise(seed, &kinds);
            if self.has_random_cluster() {
                if noise.is_some() {
                    cluster::draw_small(&mut file, &self.profile, self.is_safe(), random);
                } else {
                    self.draw_cluster(&mut file, &mut kinds, seed, random);
                }
                cluster::keep_own_values(&mut file, &self.template);
                cluster::drop_ignored_settings(&mut file, &self.template, &self.profile);
            }
            faults.extend(noise);
        }

        let spec = self.cluster_of(&file, parent.map(|(parent, _)| parent))?;
        let context = self.fault_context(&spec, parent.map(|(_, visit)| visit));

        let faults_max = self.faults_max();
        let (start_ms, new_fault_count) = match parent {
            Some((_, visit)) => {
                let at = SimTime::from_nanos(visit.at_ns);
                rewind(&mut faults, at, &context, random);
                // A fault just before the state can catch the messages of its step.
                let start_ms = at.as_millis() + random.pick(&[0, 1]);
                // Half of the mutations continue without a gap.
                let gap_ms = random.pick(&[0, 1]) * random.magnitude(1, 16_000);
                (start_ms + gap_ms, random.between(1, 4))
            }
            None => {
                let first_ms = random.magnitude(1_000, 16_000);
                let latest_ms = self.window_ms(&faults, 0) / 4;
                (first_ms.min(latest_ms), random.between(1, faults_max))
            }
        };

        let count = faults_max.min(faults.len() + new_fault_count);
        self.add_faults(&mut faults, count, start_ms, &kinds, &context, random);
        for (number, fault) in (1..).zip(&mut faults) {
            fault.name = format!("{}-{number}", fault.kind.name());
        }

        file.duration = self.duration(&faults, file.partition_packets, &spec).into();
        file.faults = faults;
        Ok(file)
    }

    /// Draws the noise of a new scenario whose other faults have these `kinds`; `None` for most seeds.
    fn draw_noise(&self, seed: u64, kinds: &[FaultKind]) -> Option<Fault> {
        let length = NOISE_LENGTH.min(self.template.duration.0);
        let is_within_limits = self.faults_max() > 1
            && self.length_max() >= length
            && self.kinds().contains(&FaultKind::LinkJitter);
        // A small cluster has no mirror and no share group.
        let needs_large_cluster = self.has_random_cluster() && kinds.iter().any(needs_reader);

        let random = &mut FuzzRandom(Streams::new(seed).stream("fuzz", "noise"));
        if !is_within_limits || needs_large_cluster || !random.one_in(NOISE_ONE_IN) {
            return None;
        }
        Some(Fault {
            kind: FaultKind::LinkJitter,
            length: Some(length.into()),
            extra: Some(fault::jitter_median(random)),
            ..Fault::default()
        })
    }

    /// Returns the time before which the faults from `start_ms` on must start. During noise, that is its end.
    fn window_ms(&self, faults: &[Fault], start_ms: u64) -> u64 {
        let duration_ms = self.template.duration.0.as_millis();
        let is_noise = |fault: &&Fault| fault.kind == FaultKind::LinkJitter && fault.at.0.is_zero();
        let noise_end = faults.first().filter(is_noise).and_then(Fault::end);
        match noise_end.map(SimDuration::as_millis) {
            Some(end_ms) if start_ms < end_ms => end_ms.min(duration_ms),
            _ => duration_ms,
        }
    }

    /// Returns the cuts to which `fuzz.kinds` restricts network partitions; none if it allows any.
    fn cuts(&self) -> Vec<Cut> {
        let kinds = &self.limits.kinds;
        if kinds.contains(&SearchKind::Fault(FaultKind::Partition)) {
            return Vec::new();
        }
        let cuts = kinds.iter().filter_map(|kind| match kind {
            SearchKind::Cut(cut) => Some(*cut),
            SearchKind::Fault(_) => None,
        });
        cuts.collect()
    }

    fn faults_max(&self) -> usize {
        self.limits.faults_max.unwrap_or(FAULTS_MAX)
    }

    fn length_max(&self) -> SimDuration {
        template::length_max(&self.limits)
    }

    /// Returns the cluster of `file`, which has no faults yet. All mutations of a `parent` share its cluster.
    fn cluster_of(
        &self,
        file: &ScenarioFile,
        parent: Option<&Parent>,
    ) -> Result<ClusterSpec, LoadError> {
        if !self.has_random_cluster() {
            return self.base.cluster_spec(&self.profile);
        }

        let load = || {
            self.base
                .with_file(file.clone())?
                .cluster_spec(&self.profile)
        };
        match parent {
            Some(parent) => parent.cluster.get_or_init(load).clone(),
            None => load(),
        }
    }

    /// Combines a cluster with the limits of its faults. `focus` is the visit that a mutation continues from.
    fn fault_context<'a>(&self, spec: &'a ClusterSpec, focus: Option<Visit>) -> FaultContext<'a> {
        FaultContext {
            spec,
            focus,
            is_safe: self.is_safe(),
            is_strict: self.is_strict,
            has_triggers: self.limits.triggers.unwrap_or(true),
            has_elr_disabled: self.profile.has_elr() && !spec.profile.has_elr(),
            length_max_ms: self.length_max().as_millis().max(1),
            cuts: self.cuts(),
        }
    }

    /// Replaces the cluster of `file`. If that gets a mirror or a share group, `kinds` gets one of its faults.
    fn draw_cluster(
        &self,
        file: &mut ScenarioFile,
        kinds: &mut Vec<FaultKind>,
        seed: u64,
        random: &mut FuzzRandom,
    ) {
        // Each feature has its own stream, so that its draws do not shift those of the others.
        let stream = |purpose| FuzzRandom(Streams::new(seed).stream("fuzz", purpose));
        cluster::draw(file, &self.profile, self.is_safe(), random);
        cluster::draw_storage(file, &mut stream("storage"));
        cluster::draw_races(
            file.settings.get_or_insert_default(),
            &self.profile,
            &mut stream("races"),
        );
        cluster::draw_busy_partition(file, &mut stream("busy"));
        cluster::draw_throttles(
            file.settings.get_or_insert_default(),
            &self.profile,
            &mut stream("throttles"),
        );
        if self.draws_extras() {
            cluster::draw_delivery_timeout(file, &self.profile, &mut stream("delivery"));
        }
        // Slow followers need a fast link to keep up.
        let has_follower_link = self
            .template
            .links
            .keys()
            .any(|name| name != "producer" && name != "controller");
        if self.draws_extras()
            && !has_follower_link
            && cluster::draw_slow_followers(file, &mut stream("slow"))
        {
            // Half of the faults then slow a link down.
            kinds.extend(vec![FaultKind::LinkDelay; kinds.len()]);
        }

        // A cut that holds its messages ends at an exact time, and can block one direction alone.
        // Most known races need that.
        let packets = stream("packets").pick(&[Packets::Held, Packets::Held, Packets::Dropped]);
        file.partition_packets.get_or_insert(packets);

        let random = &mut stream("extras");
        let mut mirrors_timestamps = false;
        if self.draws_extras() {
            for needs in [FaultKind::needs_mirror, FaultKind::needs_share_group] {
                if random.one_in(EXTRAS_ONE_IN) {
                    let choices: Vec<_> = self
                        .kinds()
                        .into_iter()
                        .filter(|&kind| needs(kind))
                        .collect();
                    kinds.extend(random.subset(&choices, 1));
                }
            }
            if random.one_in(EXTRAS_ONE_IN) {
                cluster::add_timestamps(file, &self.profile, random);
                // Only a mirror puts the times of several clocks into one batch.
                mirrors_timestamps = random.one_in(4);
            }
        }

        if mirrors_timestamps || kinds.iter().any(|kind| kind.needs_mirror()) {
            cluster::add_mirror(file, random);
        }
        if kinds.iter().any(|kind| kind.needs_share_group()) {
            cluster::add_share_group(file, &self.profile, random);
        }
    }

    /// Whether some clusters get features that `fuzz.kinds` does not ask for, such as mirrors and slow followers.
    fn draws_extras(&self) -> bool {
        self.has_random_cluster() && self.limits.kinds.is_empty()
    }

    pub(super) fn has_random_cluster(&self) -> bool {
        self.limits.random_cluster.unwrap_or(false)
    }

    fn is_safe(&self) -> bool {
        self.limits.safe.unwrap_or(true)
    }

    /// Draws the few kinds that one seed uses (Groce and others, "Swarm Testing", 2012).
    ///
    /// Some seeds ignore the weights, so that two rare kinds also meet.
    fn swarm(&self, random: &mut FuzzRandom) -> Vec<FaultKind> {
        // A maximum of 1 makes all kinds equally likely. The minimum of 1 keeps the kinds that only `fuzz.kinds` names.
        let weight_max = random.pick(&[1, usize::MAX, usize::MAX, usize::MAX]);
        let weighted: Vec<FaultKind> = self
            .kinds()
            .into_iter()
            .filter(|kind| !(self.draws_extras() && needs_reader(kind)))
            .flat_map(|kind| std::iter::repeat_n(kind, weight(kind).clamp(1, weight_max)))
            .collect();
        (0..random.between(3, 10))
            .map(|_| random.pick(&weighted))
            .collect()
    }

    /// Adds faults from `start_ms` on, until there are `count` or the window ends.
    fn add_faults(
        &self,
        faults: &mut Vec<Fault>,
        count: usize,
        start_ms: u64,
        kinds: &[FaultKind],
        context: &FaultContext<'_>,
        random: &mut FuzzRandom,
    ) {
        let window_ms = self.window_ms(faults, start_ms);
        let gap_max_ms = random.pick(&[2_000, 10_000, 30_000]).min(window_ms / 4 + 1);

        let mut at_ms = start_ms;
        for _ in faults.len()..count {
            let kind = random.pick(kinds);
            let drawn = context.draw(kind, at_ms, faults, random);
            if let Some(fault) = drawn
                && at_ms < window_ms
            {
                faults.push(fault);
            }

            // Subtracting 1 allows a gap of 0, so that two faults can start together.
            let shortest = random.pick(&[1, 500]);
            at_ms += random.magnitude(shortest, gap_max_ms) - 1;
        }
    }

    /// Returns the length of a run, with the quiet phase after its faults.
    fn duration(
        &self,
        faults: &[Fault],
        packets: Option<Packets>,
        spec: &ClusterSpec,
    ) -> SimDuration {
        // A run of the user's cluster is never shorter than the user's scenario.
        let written = (!self.has_random_cluster()).then_some(self.template.duration.0);
        template::duration(faults, packets, written.unwrap_or_default(), spec)
    }
}

/// Whether a kind of fault affects a mirror or a share group.
fn needs_reader(kind: &FaultKind) -> bool {
    kind.needs_mirror() || kind.needs_share_group()
}

/// Drops the faults after `time`, and gives some of those that are active then another end.
fn rewind(
    faults: &mut Vec<Fault>,
    time: SimTime,
    context: &FaultContext<'_>,
    random: &mut FuzzRandom,
) {
    faults.retain(|fault| fault.at.time() <= time);
    // If the state does not need this fault, the corpus gets a shorter scenario for it.
    if !faults.is_empty() && random.one_in(3) {
        faults.remove(random.between(0, faults.len() - 1));
    }

    for fault in faults.iter_mut().filter(|fault| fault.every.is_none()) {
        let length = fault.length.as_mut().or(fault.restart_after.as_mut());
        let elapsed = SimDuration::from_millis((time - fault.at.time()).as_millis());
        if let Some(length) = length.filter(|length| length.0 > elapsed)
            && random.one_in(2)
        {
            let longest = SimDuration::from_millis(context.length_max_ms);
            length.0 = (elapsed + context.length(random).0).min(longest);
            context.outlast_session(fault);
        }
    }
}
