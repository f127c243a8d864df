//! The options of one search: the version of Kafka, the size of the cluster, and how often each fault may happen.
//!
//! [`Bounds`] reads and validates the options, and writes them again as a title or as options.
//! A *switch* is a known bug that `--defect` adds to the profile, or that `--fixed` removes.
//!
//! The [`FaultBudget`] limits each kind of fault, and all faults together. `--faults 2` allows any two faults, so the
//! kinds *share* that limit. `--crashes 1 --fencings 1` allows one of each, and no other kind.

use std::fmt;

use isrlab_protocol::Profile;
use isrlab_protocol::profile::{Defect, Fix};
use itertools::{Itertools, izip};

use super::lane::LaneKind;
use super::options::ClusterOptions;
use crate::check::chosen;
use crate::error::CheckError;
use crate::range::narrow;
use crate::text::counted;

/// The largest cluster that `--brokers` accepts.
pub(crate) const BROKERS_MAX: usize = 4;
/// The limit on all faults together if no option names a fault.
const DEFAULT_FAULTS: u8 = 2;
/// The largest number of records, delays or faults that an option accepts.
const COUNT_MAX: u32 = 9;

/// A kind of fault with its own limit. It is an index into [`FAULTS`].
#[derive(Clone, Copy)]
pub(crate) enum BoundedFault {
    Fencing,
    Crash,
    Shutdown,
    LagTimeout,
    Election,
    Reassignment,
    MinIsrChange,
    DiskLoss,
    ProposalTimeout,
}

/// The faults from this index on happen only if their own option asks for them.
const FIRST_OPT_IN: usize = BoundedFault::DiskLoss as usize;

/// The name in errors and the noun of each [`BoundedFault`].
const FAULTS: [(&str, &str); 9] = [
    ("fencings", "fencing"),
    ("crashes", "crash"),
    ("shutdowns", "shutdown"),
    ("lag-timeouts", "lag timeout"),
    ("elections", "election"),
    ("reassignments", "reassignment"),
    ("min-isr-changes", "min.insync.replicas change"),
    ("disk-losses", "disk loss"),
    ("proposal-timeouts", "proposal timeout"),
];

/// The faults and delays that may still happen in a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct FaultBudget {
    /// The remaining faults of each kind, indexed by [`BoundedFault`]. No entry is above `faults`.
    by_kind: [u8; FAULTS.len()],
    /// The remaining faults of all kinds together.
    pub faults: u8,
    /// The messages that may be delayed; `None` for all.
    pub delays: Option<u8>,
}

impl FaultBudget {
    pub(crate) const NOTHING: FaultBudget = FaultBudget {
        by_kind: [0; FAULTS.len()],
        faults: 0,
        delays: Some(0),
    };

    /// Reads the limits from the options. Fails if a number is out of range.
    fn new(options: &ClusterOptions) -> Result<Self, CheckError> {
        let count = |name, value: Option<u32>| {
            value
                .map(|value| narrow::<u8>(name, value, 0..=COUNT_MAX))
                .transpose()
        };

        let given = options.fault_limits();
        let names_a_kind = given.iter().any(Option::is_some);
        let mut total = count("faults", options.faults)?;
        if total.is_none() && !names_a_kind {
            total = Some(DEFAULT_FAULTS);
        }

        // The total is both the default and the upper limit of each kind.
        let mut by_kind = [total.unwrap_or(0); FAULTS.len()];
        by_kind[FIRST_OPT_IN..].fill(0);
        for (limit, (name, _), given) in izip!(&mut by_kind, FAULTS, given) {
            let requested = count(name, given)?.unwrap_or(*limit);
            *limit = requested.min(total.unwrap_or(u8::MAX));
        }

        let delays = options.delays.unwrap_or(ClusterOptions::DEFAULT_DELAYS);
        let delays = narrow("delays", delays, 0..=COUNT_MAX)?;
        Ok(FaultBudget {
            by_kind,
            faults: total.unwrap_or(by_kind.iter().sum()),
            delays: if options.every_order {
                None
            } else {
                Some(delays)
            },
        })
    }

    pub(crate) fn allows(&self, fault: BoundedFault) -> bool {
        self.by_kind[fault as usize] > 0
    }

    /// Whether no further message may be delayed.
    #[inline]
    pub(crate) fn forbids_delays(&self) -> bool {
        self.delays == Some(0)
    }

    /// Whether any number of messages may be delayed (`--every-order`). Each then arrives in a step of its own.
    #[inline]
    pub(crate) fn allows_every_order(&self) -> bool {
        self.delays.is_none()
    }

    /// Uses up one fault, which the budget must allow.
    pub(crate) fn spend(&mut self, fault: BoundedFault) {
        self.by_kind[fault as usize] -= 1;
        self.faults -= 1;
        self.by_kind = self.by_kind.map(|left| left.min(self.faults));
    }

    /// Whether the limit on all faults is lower than those of the kinds together.
    fn is_shared(&self) -> bool {
        self.faults < self.by_kind.iter().sum::<u8>()
    }

    /// Returns the limit on each kind of fault; `None` if it has its default, so that a title or command can omit it.
    fn own_limits(&self) -> [Option<u8>; FAULTS.len()] {
        std::array::from_fn(|index| {
            let shares_total = self.is_shared() && index < FIRST_OPT_IN;
            let default = if shares_total { self.faults } else { 0 };
            Some(self.by_kind[index]).filter(|&count| count != default)
        })
    }
}

/// Everything that selects one model.
#[derive(Clone, Debug)]
pub(crate) struct Bounds {
    /// The Kafka version, with `defects` and `fixed` applied.
    pub profile: Profile,
    /// The known bugs that `--defect` adds.
    pub defects: Vec<Defect>,
    /// The values of `--fixed`.
    pub fixed: Vec<Fix>,
    /// The members of `defects` and `fixed` that change nothing in the profile.
    redundant: Vec<Defect>,
    pub brokers: u8,
    /// The number of replicas at the start. They are on the first brokers.
    pub replicas: u8,
    /// The number of records that producers may write.
    pub records: u8,
    /// `min.insync.replicas` at the start.
    pub min_isr: u8,
    pub budget: FaultBudget,
    /// The kinds of message that may be delayed.
    pub late: Vec<LaneKind>,
}

impl Bounds {
    /// Reads the options. Fails if a number is out of range, or if the profile or the model cannot have a defect.
    pub(crate) fn new(profile: Profile, options: &ClusterOptions) -> Result<Self, CheckError> {
        // Titles list the switches in a fixed order, whatever the order of the options.
        let is_added = |defect: &Defect| options.defects.contains(defect);
        let defects: Vec<_> = Defect::ALL.into_iter().filter(is_added).collect();
        let is_named = |fix: &Fix| *fix != Fix::None && options.fixed.contains(fix);
        let fixed: Vec<_> = Fix::values().filter(is_named).collect();
        let removed = Fix::defects(&fixed, &defects);
        validate_switches(&profile, &defects, &removed)?;

        let brokers = options.brokers.unwrap_or(ClusterOptions::DEFAULT_BROKERS);
        let brokers: u8 = narrow("brokers", brokers, 2..=BROKERS_MAX as u32)?;
        let replicas = options.replicas.unwrap_or(brokers.into());
        let replicas = narrow("replicas", replicas, 1..=brokers.into())?;
        let min_isr = options.min_isr.unwrap_or(ClusterOptions::DEFAULT_MIN_ISR);
        let min_isr = narrow("min-isr", min_isr, 1..=brokers.into())?;
        let records = options.records.unwrap_or(ClusterOptions::DEFAULT_RECORDS);
        let records = narrow("records", records, 0..=COUNT_MAX)?;

        let switched = profile.with_defects(&defects, &removed);
        let is_redundant = |&defect: &Defect| {
            profile.defects.contains(defect) == switched.defects.contains(defect)
        };

        let budget = FaultBudget::new(options)?;
        if budget.allows(BoundedFault::ProposalTimeout) && budget.forbids_delays() {
            return Err(CheckError::Invalid(
                "--proposal-timeouts: only a late request or response can time out; add --delays \
                 N or --every-order"
                    .to_owned(),
            ));
        }
        // Without delays, `--late` changes nothing, so it must not appear in the title.
        let late = if budget.forbids_delays() {
            LaneKind::DELAYABLE.to_vec()
        } else {
            chosen(&LaneKind::DELAYABLE, &options.late)
        };

        let switches = defects.iter().chain(&removed).copied();
        Ok(Bounds {
            redundant: switches.filter(is_redundant).collect(),
            profile: switched,
            defects,
            fixed,
            brokers,
            replicas,
            records,
            min_isr,
            late,
            budget,
        })
    }

    /// Whether faults can destroy as many copies of a record as Kafka promises.
    pub(crate) fn can_destroy_promised_copies(&self) -> bool {
        let budget = &self.budget;
        // Lowering the promised copies takes one fault, and losing a disk takes another.
        let can_lower = budget.faults > 1
            && (budget.allows(BoundedFault::MinIsrChange)
                || budget.allows(BoundedFault::Reassignment));
        let copies = if can_lower {
            1
        } else {
            self.min_isr.min(self.replicas)
        };
        self.records > 0 && budget.by_kind[BoundedFault::DiskLoss as usize] >= copies
    }

    /// Returns the profile and its switches, such as `kafka-4.4 without cleared-elr`.
    pub(crate) fn version(&self) -> String {
        let mut version = self.profile.name().to_owned();
        if self.fixed.contains(&Fix::All) {
            version += " with all fixes";
        }

        let single_fixes = self.fixed.iter().filter_map(|fix| match fix {
            Fix::Of(defect) => Some(*defect),
            Fix::All | Fix::None => None,
        });
        for (word, defects) in [
            ("with", &self.defects),
            ("without", &single_fixes.collect()),
        ] {
            if !defects.is_empty() {
                let switches = defects.iter().map(|&defect| self.switch(defect)).join(", ");
                version += &format!(" {word} {switches}");
            }
        }
        version
    }

    /// Names a switch, and says so if it cannot matter.
    fn switch(&self, defect: Defect) -> String {
        match missing_feature(defect) {
            _ if self.redundant.contains(&defect) => {
                format!("{defect} (no effect: the profile is the same)")
            }
            Some(feature) => format!("{defect} (not tested: the model has no {feature})"),
            None => defect.to_string(),
        }
    }

    /// Returns the options that select this model.
    pub(crate) fn options(&self) -> ClusterOptions {
        let budget = &self.budget;
        let [
            fencings,
            crashes,
            shutdowns,
            lag_timeouts,
            elections,
            reassignments,
            min_isr_changes,
            disk_losses,
            proposal_timeouts,
        ] = budget.own_limits().map(|limit| limit.map(u32::from));
        let late = if self.late == LaneKind::DELAYABLE {
            Vec::new()
        } else {
            self.late.clone()
        };

        ClusterOptions {
            profiles: vec![self.profile.clone()],
            defects: self.defects.clone(),
            fixed: self.fixed.clone(),
            brokers: Some(self.brokers.into()),
            replicas: (self.replicas != self.brokers).then_some(self.replicas.into()),
            min_isr: Some(self.min_isr.into()),
            records: Some(self.records.into()),
            delays: budget.delays.map(u32::from),
            every_order: budget.allows_every_order(),
            late,
            faults: budget.is_shared().then_some(budget.faults.into()),
            fencings,
            crashes,
            shutdowns,
            lag_timeouts,
            elections,
            reassignments,
            min_isr_changes,
            disk_losses,
            proposal_timeouts,
            searches: Vec::new(),
            all: false,
            steps: Vec::new(),
        }
    }
}

/// Fails if a search could never show one of the `added` defects.
fn validate_switches(
    profile: &Profile,
    added: &[Defect],
    fixed: &[Defect],
) -> Result<(), CheckError> {
    if let Some(defect) = added.iter().find(|defect| !defect.occurs_in(profile)) {
        let what = format!(
            "{defect} under {}; choose another --profile",
            profile.name()
        );
        return Err(CheckError::Unrepresentable(what));
    }

    for defect in added {
        let reason = if fixed.contains(defect) {
            "as both added and fixed; leave out --defect, --fixed or the --search that has it"
                .to_owned()
        } else if let Some(feature) = missing_feature(*defect) {
            format!("because it has no {feature}; use `fuzz` or `replay`")
        } else {
            continue;
        };
        return Err(CheckError::Unrepresentable(format!("{defect} {reason}")));
    }
    Ok(())
}

/// Returns what a defect needs to violate a property, if the model leaves that out.
fn missing_feature(defect: Defect) -> Option<&'static str> {
    use Defect::*;
    Some(match defect {
        Kafka2729 | Kafka14144 | Kafka14154 | Kafka15510 | Kafka18138 | UnassignedIsrMember => {
            "controller failover"
        }
        Kafka9672 => "second partition",
        Kafka12751 => "empty ISR changes",
        Kafka12996 | Kafka16452 => "deleted or offloaded records",
        Kafka13173 => "sessions that expire together",
        Kafka14359 | ExpiredFirstAttempt | RebootstrapDuplicates | RenumberedDuplicates => {
            "idempotent producers"
        }
        Kafka19476 | Kafka20034 | DeletedInFlight => "share groups",
        Kafka4485 | Kafka8733 | Kafka13091 | Kafka15021 | Kafka19996 | ProduceStall => {
            "property about time"
        }
        _ => return None,
    })
}

/// Writes the limits, as in `2 brokers, 1 record, min.insync.replicas 2, 1 crash, no delay`.
impl fmt::Display for Bounds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let count = |count: u8, noun: &str| match count {
            0 => format!("no {noun}"),
            _ => counted(count, noun),
        };
        let budget = &self.budget;

        let mut parts = vec![count(self.brokers, "broker")];
        if self.replicas != self.brokers {
            parts.push(count(self.replicas, "replica"));
        }
        parts.push(count(self.records, "record"));
        parts.push(format!("min.insync.replicas {}", self.min_isr));

        if budget.is_shared() {
            parts.push(count(budget.faults, "fault") + " in all");
            if !budget.allows(BoundedFault::DiskLoss) {
                parts.push(count(0, "disk loss"));
            }
        }
        for (limit, (_, noun)) in budget.own_limits().into_iter().zip(FAULTS) {
            parts.extend(limit.map(|limit| count(limit, noun)));
        }

        parts.push(match budget.delays {
            Some(delays) => count(delays, "delay"),
            None => "every order".to_owned(),
        });
        if self.late != LaneKind::DELAYABLE {
            let kinds = self.late.iter().map(|kind| kind.name()).join(" or ");
            parts.push(format!("only of {kinds}"));
        }
        f.write_str(&parts.join(", "))
    }
}
