//! The parts of a user's input that keep a test from passing.

use std::fmt;

// The names for `--allow` that are no settings of Kafka.
/// The files name another version than the simulated one.
pub const VERSION: &str = "version";
/// No file describes a broker.
pub const BROKERS: &str = "brokers";
/// No file describes a controller, or one of the voters.
pub const CONTROLLERS: &str = "controllers";
/// A logged block lacks too many settings to list them.
pub const PARTIAL_LOG: &str = "partial-log";

/// Why a setting does not take effect. It displays as a clause, such as "its name is misspelt".
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum UnusedReason {
    /// Its name has a typo.
    Misspelt,
    /// Its name is abbreviated, or has a prefix that Kafka lacks.
    OtherName,
    /// Its file has more unknown names than isrlab checks for typos.
    TooManyNames,
    /// Kafka has printed `[hidden]` for it.
    Hidden,
    /// A logged block lacks it.
    NotLogged,
    /// It has the prefix `producer.` or `consumer.` in the file of that client.
    ClientPrefix,
    /// It is a `KAFKA_CFG_*` variable, and the id and the roles show an image other than Bitnami's.
    BitnamiVariable,
    /// The id and the roles show Bitnami's image, which ignores this variable.
    IgnoredByBitnami,
    /// Only some images read this variable, and the files do not show the image.
    UnknownImage,
    /// Its prefix takes it to no task of a simulated mirror.
    ConnectPrefix,
    /// Its file fits both a broker and a client.
    AmbiguousFile,
    /// It is a setting of this section of a scenario, such as `topic`, in the file of another owner.
    WrongFile(&'static str),
    /// It is a key of `[settings]` in the file of a client.
    IgnoredInFile,
    /// Its owner does not occur in the scenario.
    NoReader,
    /// isrlab simulates only the default, which this text describes.
    NotSimulated(&'static str),
    /// The files do not say which brokers of the scenario are voters.
    UnplacedVoters,
    /// The scenario, a version or another value overrules it. The clause has the values and their places.
    Overruled(String),
}

impl fmt::Display for UnusedReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        use UnusedReason::*;
        f.write_str(match self {
            Misspelt => "its name is misspelt",
            OtherName => "the file has it under a name that Kafka lacks",
            TooManyNames => "there are too many to check their spelling",
            Hidden => "Kafka has hidden its value",
            NotLogged => "Kafka logs every setting, so lines of this block are missing",
            ClientPrefix => "a client ignores this prefix in its own file; remove the prefix",
            BitnamiVariable => {
                "only Bitnami's image reads KAFKA_CFG_*, but the id and the roles are given as for other images; \
                use their prefix"
            }
            IgnoredByBitnami => {
                "the variables are for Bitnami's image, which ignores this one; give the setting only as KAFKA_CFG_*"
            }
            UnknownImage => {
                "Bitnami's image reads KAFKA_CFG_* and the others read KAFKA_*, \
                but the id and the roles do not show the image; use one prefix"
            }
            ConnectPrefix => {
                "Kafka gives a setting with this prefix to no task of the simulated flow; \
                a connector or an enabled flow takes `consumer.` and `producer.override.`"
            }
            AmbiguousFile => {
                "the file fits both a broker and a client, and only the brokers got it; \
                add `node.id` to a broker's file, or `bootstrap.servers` to a client's"
            }
            WrongFile(section) => {
                return write!(
                    f,
                    "it is a setting of {section}s, so Kafka ignores it in this file; \
                    put it into the scenario's [[{section}]]"
                );
            }
            IgnoredInFile => "Kafka ignores it in this file; put it into the scenario",
            NoReader => "no broker or client of the scenario reads it from this file",
            NotSimulated(default) => {
                return write!(f, "it is not simulated, and differs from its default ({default})");
            }
            UnplacedVoters => {
                "the files do not say which of the scenario's nodes are voters; \
                name them, as in controller.voters = [1, 2, 3]"
            }
            Overruled(clause) => clause,
        })
    }
}

/// A setting that the user gave and that could change the result, but that does not take effect in the simulation, or
/// in the real cluster. It contains no secret, so it is safe to print.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnusedSetting {
    /// The name that `--allow` takes. If the user misspelt the name of a setting, this is the correct spelling.
    pub name: String,
    /// Where the setting was given, as `FILE:LINE` or `FILE`; empty for a setting from the command line.
    pub place: String,
    /// Why the setting does not take effect.
    pub reason: UnusedReason,
    /// Set if the real cluster differs from what its files or the scenario say.
    pub difference: Option<Difference>,
}

/// A difference between the settings in force in a real cluster, and those in its files or in the scenario.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference {
    /// A clause such as "the brokers disagree on min.insync.replicas".
    pub statement: String,
    /// The option or the edit that resolves the difference, in the imperative.
    pub remedy: String,
}

impl UnusedSetting {
    /// Returns the text that follows "the setting" in a message: the name, or "meant as NAME" for a wrong name.
    ///
    /// The distinction matters because a file can also contain the correct name, and that entry does take effect.
    pub fn label(&self) -> String {
        if self.is_misnamed() {
            format!("meant as {}", self.name)
        } else {
            self.name.clone()
        }
    }

    /// Returns what the user can do, such as "--allow linger.ms to accept that".
    pub fn advice(&self) -> String {
        let name = &self.name;
        let allow = format!("--allow {name} to accept that");
        match &self.difference {
            // That option would also accept each difference of the real setting.
            _ if self.is_misnamed() => format!("correct the name to {name}"),
            Some(difference) => format!("{}, or {allow}", difference.remedy),
            None => allow,
        }
    }

    /// Whether the file has the setting under a wrong name.
    pub fn is_misnamed(&self) -> bool {
        matches!(
            self.reason,
            UnusedReason::Misspelt | UnusedReason::OtherName
        )
    }

    /// Returns a setting at `place` that is no [`Difference`].
    pub fn new(name: &str, place: &str, reason: UnusedReason) -> Self {
        UnusedSetting {
            name: name.to_owned(),
            place: place.to_owned(),
            reason,
            difference: None,
        }
    }

    /// Returns a setting that is [overruled](UnusedReason::Overruled), as the `clause` explains.
    pub fn overruled(name: &str, place: &str, clause: impl Into<String>) -> Self {
        Self::new(name, place, UnusedReason::Overruled(clause.into()))
    }

    /// Makes it a [`Difference`].
    pub fn differing(self, statement: String, remedy: String) -> Self {
        UnusedSetting {
            difference: Some(Difference { statement, remedy }),
            ..self
        }
    }
}
