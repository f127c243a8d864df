//! The command line of the cluster model, and the command that repeats one of its counterexamples.

use clap::Args;
use isrlab_models::CheckError;
use isrlab_models::cluster::{ClusterOptions, LaneKind, SurveySearch};
use isrlab_protocol::Profile;
use isrlab_protocol::profile::{Defect, Fix};
use itertools::Itertools;

use super::resolve::{ProfileNames, Report};
use super::value::{one_of, with_default};

/// The arguments of `check cluster`.
#[derive(Args, Clone, Debug)]
#[group(skip)]
pub struct ClusterArgs {
    /// Take the profile and limits of this default search, such as cleared-elr; repeatable. Other options change them. An unknown name lists all
    #[arg(long, value_name = "NAME", value_delimiter = ',', value_parser = one_of(SurveySearch::all(), |search| search.name.as_str()), hide_possible_values = true)]
    search: Vec<&'static SurveySearch>,
    /// Add the large searches, and do not stop any at its known bug
    #[arg(long)]
    all: bool,
    /// Check this profile or release, such as kafka-3.9.1 (see `isrlab list --profiles`); repeatable [default: the latest]
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    profile: Vec<String>,
    /// Add this known bug (see `isrlab list --profiles`); repeatable
    #[arg(long, value_name = "NAME", value_delimiter = ',', value_parser = one_of(Defect::ALL, Defect::name), hide_possible_values = true)]
    defect: Vec<Defect>,
    /// Remove this known bug; repeatable. `all` applies all our proposed fixes
    #[arg(long, value_name = "NAME", value_delimiter = ',', value_parser = one_of(Fix::values(), Fix::name), hide_possible_values = true)]
    fixed: Vec<Fix>,
    #[arg(long, value_name = "N", help = with_default("Number of brokers (2 to 4)", ClusterOptions::DEFAULT_BROKERS))]
    brokers: Option<u32>,
    /// Replicas at the start [default: all brokers]
    #[arg(long, value_name = "N")]
    replicas: Option<u32>,
    #[arg(long, value_name = "N", help = with_default("min.insync.replicas at the start", ClusterOptions::DEFAULT_MIN_ISR))]
    min_isr: Option<u32>,
    #[arg(long, value_name = "N", help = with_default("Records that are written with acks=all (0 to 9)", ClusterOptions::DEFAULT_RECORDS))]
    records: Option<u32>,
    #[arg(long, value_name = "N", help = with_default("Messages that may be late, for any time (0 to 9)", ClusterOptions::DEFAULT_DELAYS))]
    delays: Option<u32>,
    /// Every message may be late; overrides --delays
    #[arg(long)]
    every_order: bool,
    /// Delay only this kind of message; repeatable
    #[arg(long, value_name = "NAME", value_delimiter = ',', value_parser = one_of(LaneKind::DELAYABLE, LaneKind::name))]
    late: Vec<LaneKind>,
    /// Faults in all (0 to 9), and the default of each kind below except disk losses and proposal timeouts
    /// [default: 2, unless a kind is given]
    #[arg(long, value_name = "N")]
    faults: Option<u32>,
    /// Sessions that expire while their broker runs
    #[arg(long, value_name = "N")]
    fencings: Option<u32>,
    /// Crashes that keep the log
    #[arg(long, value_name = "N")]
    crashes: Option<u32>,
    /// Crashes that lose the log
    #[arg(long, value_name = "N")]
    disk_losses: Option<u32>,
    /// Controlled shutdowns
    #[arg(long, value_name = "N")]
    shutdowns: Option<u32>,
    /// Times that replica.lag.time.max.ms runs out for a follower
    #[arg(long, value_name = "N")]
    lag_timeouts: Option<u32>,
    /// AlterPartition requests that time out and are sent again; needs delays
    #[arg(long, value_name = "N")]
    proposal_timeouts: Option<u32>,
    /// Times that an operator moves the leadership
    #[arg(long, value_name = "N")]
    elections: Option<u32>,
    /// Reassignments that start or are cancelled
    #[arg(long, value_name = "N")]
    reassignments: Option<u32>,
    /// Changes of min.insync.replicas
    #[arg(long, value_name = "N")]
    min_isr_changes: Option<u32>,
    /// Take only these steps, as printed below a counterexample
    #[arg(long, value_name = "LIST")]
    steps: Vec<String>,
}

impl ClusterArgs {
    pub(super) fn into_options(self, report: Report) -> Result<ClusterOptions, CheckError> {
        let names = ProfileNames {
            built_in: &Profile::all()
                .map(|profile| profile.base_name())
                .collect_vec(),
            covering: |profile| Some(profile.base_name()),
        };
        let steps = self.steps.iter().flat_map(|list| list.split(','));
        Ok(ClusterOptions {
            searches: self.search,
            all: self.all,
            profiles: names.parse(&self.profile, report)?,
            defects: self.defect,
            fixed: self.fixed,
            brokers: self.brokers,
            replicas: self.replicas,
            min_isr: self.min_isr,
            records: self.records,
            delays: self.delays,
            every_order: self.every_order,
            late: self.late,
            faults: self.faults,
            fencings: self.fencings,
            crashes: self.crashes,
            shutdowns: self.shutdowns,
            lag_timeouts: self.lag_timeouts,
            elections: self.elections,
            reassignments: self.reassignments,
            min_isr_changes: self.min_isr_changes,
            disk_losses: self.disk_losses,
            proposal_timeouts: self.proposal_timeouts,
            steps: steps.map(str::to_owned).collect(),
        })
    }
}

/// Returns the command below a counterexample. Its options name no built-in search, and have all of its steps.
pub(super) fn repeat_command(options: &ClusterOptions) -> String {
    let mut words = vec!["isrlab check cluster".to_owned()];
    for profile in &options.profiles {
        words.push(format!("--profile {}", profile.name()));
    }
    for defect in &options.defects {
        words.push(format!("--defect {defect}"));
    }
    for fix in &options.fixed {
        words.push(format!("--fixed {}", fix.name()));
    }

    let numbers = [
        ("brokers", options.brokers),
        ("replicas", options.replicas),
        ("records", options.records),
        ("min-isr", options.min_isr),
        ("delays", options.delays),
        ("faults", options.faults),
        ("fencings", options.fencings),
        ("crashes", options.crashes),
        ("shutdowns", options.shutdowns),
        ("lag-timeouts", options.lag_timeouts),
        ("elections", options.elections),
        ("reassignments", options.reassignments),
        ("min-isr-changes", options.min_isr_changes),
        ("disk-losses", options.disk_losses),
        ("proposal-timeouts", options.proposal_timeouts),
    ];
    for (name, number) in numbers {
        words.extend(number.map(|number| format!("--{name} {number}")));
    }

    if options.every_order {
        words.push("--every-order".to_owned());
    }
    for kind in &options.late {
        words.push(format!("--late {}", kind.name()));
    }
    words.push(format!("--steps {}", options.steps.join(",")));
    words.join(" ")
}
