//! The version of Kafka, the size of the cluster, and how often each fault may happen.

use std::fmt;

use isrlab_sim::protocol::Profile;
use isrlab_sim::protocol::profile::Defect;
use itertools::Itertools;

use crate::error::CheckError;
use crate::parameter::{Values, in_range};
use crate::text::counted;

pub(crate) const BROKERS_MAX: usize = 4;
/// The limit on all faults together if no option names a fault.
const DEFAULT_FAULTS: u8 = 2;
const COUNT_MAX: u32 = 9;

/// The messages that can be delayed. Offset queries count as fetches.
pub(crate) const MESSAGE_KINDS: [&str; 6] = [
    "alter-partition",
    "alter-partition-response",
    "metadata-fetch",
    "metadata",
    "fetch",
    "fetch-response",
];

/// A kind of fault with its own limit. It is an index into [`FAULTS`].
#[derive(Clone, Copy)]
pub(crate) enum Fault {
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
const FIRST_OPT_IN: usize = Fault::DiskLoss as usize;

/// The option and the noun of each [`Fault`].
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

/// What may still happen in a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Budget {
    /// Indexed by [`Fault`]. None is above `faults`.
    by_kind: [u8; FAULTS.len()],
    pub faults: u8,
    /// The messages that may be delayed; `None` for all.
    pub delays: Option<u8>,
}

impl Budget {
    pub(crate) const NOTHING: Budget = Budget {
        by_kind: [0; FAULTS.len()],
        faults: 0,
        delays: Some(0),
    };

    fn new(values: &Values) -> Result<Self, CheckError> {
        let count = |name| {
            let value = values.optional::<u8>(name);
            in_range(name, value.unwrap_or(0), 0..=COUNT_MAX).map(|()| value)
        };
        let names_a_kind = FAULTS.iter().any(|(name, _)| values.is_given(name));
        let total = count("faults")?.or((!names_a_kind).then_some(DEFAULT_FAULTS));
        let mut by_kind = [total.unwrap_or(0); FAULTS.len()];
        by_kind[FIRST_OPT_IN..].fill(0);
        for (limit, (name, _)) in by_kind.iter_mut().zip(FAULTS) {
            *limit = count(name)?.unwrap_or(*limit).min(total.unwrap_or(u8::MAX));
        }
        Ok(Budget {
            by_kind,
            faults: total.unwrap_or(by_kind.iter().sum()),
            delays: count("delays")?.filter(|_| {
                values.is_given_after("delays", "every-order") || !values.is_given("every-order")
            }),
        })
    }

    pub(crate) fn allows(&self, fault: Fault) -> bool {
        self.by_kind[fault as usize] > 0
    }

    pub(crate) fn spend(&mut self, fault: Fault) {
        self.by_kind[fault as usize] -= 1;
        self.faults -= 1;
        self.by_kind = self.by_kind.map(|left| left.min(self.faults));
    }

    /// Whether the limit on all faults is lower than those of the kinds together.
    fn is_shared(&self) -> bool {
        self.faults < self.by_kind.iter().sum::<u8>()
    }

    /// Returns the option, the noun and the limit of each kind whose limit is not the default.
    fn own_limits(&self) -> impl Iterator<Item = (&str, &str, u8)> {
        FAULTS
            .into_iter()
            .enumerate()
            .filter_map(|(index, (option, noun))| {
                let is_included = self.is_shared() && index < FIRST_OPT_IN;
                let limit = self.by_kind[index];
                (limit != if is_included { self.faults } else { 0 })
                    .then_some((option, noun, limit))
            })
    }
}

/// Everything that selects one model.
#[derive(Clone, Debug)]
pub(crate) struct Bounds {
    /// With the two lists below applied.
    pub profile: Profile,
    pub defects: Vec<Defect>,
    pub fixed: Vec<Defect>,
    /// The switches in these lists that change nothing in the profile.
    redundant: Vec<Defect>,
    pub brokers: u8,
    /// The first brokers have a replica at the start.
    pub replicas: u8,
    pub records: u8,
    pub min_isr: u8,
    pub budget: Budget,
    /// Those of [`MESSAGE_KINDS`] that may be delayed.
    pub late: Vec<&'static str>,
}

impl Bounds {
    /// Fails if a number is out of range, or if the profile or the model cannot have one of the defects.
    pub(crate) fn new(profile: Profile, values: &Values) -> Result<Self, CheckError> {
        let [defects, fixed] = ["defect", "fixed"].map(|option| {
            let names = values.names(option);
            Vec::from_iter(
                Defect::ALL
                    .into_iter()
                    .filter(|it| names.contains(&it.name())),
            )
        });
        if let Some(defect) = defects.iter().find(|it| !it.occurs_in(&profile)) {
            let what = format!(
                "{defect} under {}; choose another --profile",
                profile.name()
            );
            return Err(CheckError::Unrepresentable(what));
        }
        for defect in &defects {
            let what = match missing_feature(*defect) {
                _ if fixed.contains(defect) => {
                    "as both added and fixed; leave out --defect, --fixed or the --search that has it"
                        .to_owned()
                }
                Some(feature) => format!("because it has no {feature}; use `fuzz` or `replay`"),
                None => continue,
            };
            return Err(CheckError::Unrepresentable(format!("{defect} {what}")));
        }
        let [brokers, records, min_isr] =
            ["brokers", "records", "min-isr"].map(|name| values.number::<u8>(name));
        let replicas = values.optional("replicas").unwrap_or(brokers);
        in_range("brokers", brokers, 2..=BROKERS_MAX as u32)?;
        in_range("replicas", replicas, 1..=brokers.into())?;
        in_range("min-isr", min_isr, 1..=brokers.into())?;
        in_range("records", records, 0..=COUNT_MAX)?;
        let switched = profile.with_defects(&defects, &fixed);
        let is_redundant =
            |&it: &Defect| profile.defects.contains(it) == switched.defects.contains(it);
        let budget = Budget::new(values)?;
        if budget.allows(Fault::ProposalTimeout) && budget.delays == Some(0) {
            return Err(CheckError::Invalid(
                "--proposal-timeouts: only a late request or response can time out; add --delays N or --every-order".to_owned(),
            ));
        }
        Ok(Bounds {
            redundant: defects
                .iter()
                .chain(&fixed)
                .copied()
                .filter(is_redundant)
                .collect(),
            profile: switched,
            defects,
            fixed,
            brokers,
            replicas,
            records,
            min_isr,
            late: match budget.delays {
                Some(0) => MESSAGE_KINDS.to_vec(),
                _ => values.chosen("late", &MESSAGE_KINDS, |it| it),
            },
            budget,
        })
    }

    /// Whether faults can destroy as many copies of a record as Kafka promises.
    pub(crate) fn can_destroy_promised_copies(&self) -> bool {
        let budget = &self.budget;
        let can_lower = budget.faults > 1
            && (budget.allows(Fault::MinIsrChange) || budget.allows(Fault::Reassignment));
        let copies = if can_lower {
            1
        } else {
            self.min_isr.min(self.replicas)
        };
        self.records > 0 && budget.by_kind[Fault::DiskLoss as usize] >= copies
    }

    /// Returns the profile and its switches, such as `kafka-4.4 without cleared-elr`.
    pub(crate) fn version(&self) -> String {
        let lists = [("with", &self.defects), ("without", &self.fixed)];
        let lists = lists.iter().filter(|(_, list)| !list.is_empty());
        let switches = lists.map(|(word, list)| {
            format!(
                " {word} {}",
                list.iter().map(|&it| self.switch(it)).format(", ")
            )
        });
        self.profile.name().to_owned() + &String::from_iter(switches)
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

    /// Returns the command that searches this model.
    pub(crate) fn command(&self) -> String {
        let budget = &self.budget;
        let numbers = [
            ("brokers", Some(self.brokers)),
            (
                "replicas",
                Some(self.replicas).filter(|&it| it != self.brokers),
            ),
            ("records", Some(self.records)),
            ("min-isr", Some(self.min_isr)),
            ("delays", budget.delays),
            ("faults", budget.is_shared().then_some(budget.faults)),
        ];
        let mut words = vec![format!(
            "isrlab check cluster --profile {}",
            self.profile.name()
        )];
        words.extend(self.defects.iter().map(|it| format!("--defect {it}")));
        words.extend(self.fixed.iter().map(|it| format!("--fixed {it}")));
        words.extend(
            numbers
                .iter()
                .filter_map(|&(name, it)| Some(format!("--{name} {}", it?))),
        );
        words.extend(
            budget
                .own_limits()
                .map(|(name, _, it)| format!("--{name} {it}")),
        );
        if budget.delays.is_none() {
            words.push("--every-order".to_owned());
        }
        if self.late != MESSAGE_KINDS {
            words.extend(self.late.iter().map(|it| format!("--late {it}")));
        }
        words.join(" ")
    }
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
        Kafka14359 | RebootstrapDuplicates | RenumberedDuplicates => "idempotent producers",
        Kafka19476 | Kafka20034 | DeletedInFlight => "share groups",
        Kafka8733 | Kafka13091 | Kafka15021 | Kafka19996 | ProduceStall => "property about time",
        _ => return None,
    })
}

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
            if !budget.allows(Fault::DiskLoss) {
                parts.push(count(0, "disk loss"));
            }
        }
        parts.extend(
            budget
                .own_limits()
                .map(|(_, noun, limit)| count(limit, noun)),
        );
        parts.push(
            budget
                .delays
                .map_or("every order".to_owned(), |it| count(it, "delay")),
        );
        if self.late != MESSAGE_KINDS {
            parts.push(format!("only of {}", self.late.join(" or ")));
        }
        f.write_str(&parts.join(", "))
    }
}
