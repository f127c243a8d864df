//! The command line of the ISR model.

use clap::Args;
use isrlab_models::CheckError;
use isrlab_models::isr::{Behaviour, InitialStates, IsrOptions, ModelTime};
use isrlab_protocol::IsrProfile;
use isrlab_sim::engine::SimDuration;

use super::resolve::{InputFiles, ProfileNames, Report};
use super::value::{Checked, one_of, with_default, with_names};

const PROFILE: &str = "\
Check only this profile, or the ISR rule and replica.lag.time.max.ms of a release such as kafka-3.9.1; repeatable \
[default: pre-4485, proposed-4485, post-4485 and equal-leo; equal-leo with --invariants]";

const MESSAGES: &str = "\
replica.lag.max.messages for the profile max-messages; 4000 for your own expressions unless given";

/// The arguments of `check isr`.
#[derive(Args, Clone, Debug)]
#[group(skip)]
pub struct IsrArgs {
    #[arg(long, value_name = "NAME", value_delimiter = ',', help = with_names(PROFILE, &IsrProfile::NAMES))]
    profile: Vec<String>,
    /// Check your own ISR rule: a file, or a name from `isrlab list --rules`; repeatable. It runs on top of each --profile,
    /// unless one of them names a rule
    #[arg(long, value_name = "FILE")]
    rule: Vec<String>,
    /// Also check the invariants in this file, as guarantees; repeatable. `faults` is the number of followers that may stop or be slow
    #[arg(long, value_name = "FILE")]
    invariants: Vec<String>,
    /// Change replica.lag.time.max.ms (default 10s, or that of the release; both 10s and 30s for a rule with durations of its own).
    /// For your own rule or invariants also rule.PARAMETER, rule.NAME.PARAMETER or
    /// min.insync.replicas (default: each value for a rule, and 2 for an invariant); repeatable
    #[arg(long, value_name = "KEY=VALUE")]
    set: Vec<String>,
    /// Add three probes and, without --profile or --rule, the other profiles. Finish large searches even if their rule has failed
    #[arg(long)]
    all: bool,
    /// How broker 2 fetches; repeatable. diligent: it keeps up. any: it may stop or be slow. returning: it may do that, and then keep up.
    /// The other followers may always stop or be slow [default: diligent and returning]
    #[arg(long, value_name = "NAME", value_delimiter = ',', value_parser = one_of(Behaviour::ALL, Behaviour::name))]
    behaviour: Vec<Behaviour>,
    /// How a run starts. established: all followers are in sync. election: the leader is new [default: both]
    #[arg(long, value_name = "NAME", value_delimiter = ',', value_parser = one_of(InitialStates::ALL, InitialStates::name))]
    start: Vec<InitialStates>,
    /// Search exactly 1 or 2 followers; 2 takes much longer [default: any number, or 1 to 4 if your rule counts replicas]
    #[arg(long, value_name = "N")]
    followers: Option<u32>,
    /// Time passes in ticks, and N ticks make replica.lag.time.max.ms. If N does not divide that setting's default, a tick is 1 s
    /// [default: 4, or what your own durations need]
    #[arg(long, value_name = "N")]
    lag: Option<u32>,
    /// The leader looks for slow followers every N ticks [default: as in the profile]
    #[arg(long, value_name = "N")]
    period: Option<u32>,
    /// The longest time between two fetches of a follower that keeps up: N ticks, or a duration such as 1s
    /// [default: half of replica.lag.time.max.ms]
    #[arg(long, value_name = "N-or-DURATION", value_parser = Checked(parse_time))]
    gap: Option<ModelTime>,
    /// Maximum records appended per tick, or batches if your own expressions count records. A value above all of the rule's constants is no limit
    /// [default: 1 for max-messages, otherwise no limit]
    #[arg(long, value_name = "N")]
    writes: Option<u32>,
    /// Append in every tick. If --writes is a limit, each append has exactly that size
    #[arg(long)]
    steady: bool,
    #[arg(long, value_name = "N", help = with_default(MESSAGES, IsrOptions::DEFAULT_MESSAGES))]
    messages: Option<u32>,
}

impl IsrArgs {
    pub(super) fn into_options(
        self,
        report: Report,
        files: &mut InputFiles,
    ) -> Result<IsrOptions, CheckError> {
        let definitions = files.definitions(&self.rule, &self.invariants, &self.set)?;
        let names = ProfileNames {
            built_in: &IsrProfile::NAMES,
            covering: |profile| Some(profile.base_name()),
        };
        Ok(IsrOptions {
            profiles: names.resolve(&self.profile, &definitions, report)?,
            definitions,
            all: self.all,
            behaviours: self.behaviour,
            starts: self.start,
            followers: self.followers,
            lag: self.lag,
            period: self.period,
            gap: self.gap,
            writes: self.writes,
            steady: self.steady,
            messages: self.messages,
        })
    }
}

/// Parses a number of ticks or a duration. The error says what is accepted.
fn parse_time(text: &str) -> Result<ModelTime, String> {
    let is_whole_millis = |time: &SimDuration| {
        time.as_millis() > 0 && *time == SimDuration::from_millis(time.as_millis())
    };
    let ticks = text.parse().ok().map(ModelTime::Ticks);
    let duration = text.parse().ok().filter(is_whole_millis);
    ticks.or(duration.map(ModelTime::Duration)).ok_or_else(|| {
        "a number of ticks, or a duration in whole milliseconds such as 500ms".to_owned()
    })
}
