//! Finds the jars, the patches and the version that a user names.
//!
//! A [`Build`] is the Kafka that real brokers run. Three options describe it:
//!
//! - `--kafka` names a release, or a folder of jars.
//! - `--classpath` names *patches*: the user's classes or jars, which take precedence over Kafka's.
//! - `--fixed` names *fixes*: our own changes to Kafka's classes. Each removes a known defect, or adds an ISR rule.

use std::path::{Path, PathBuf};

use isrlab_protocol::Profile;
use isrlab_protocol::profile::{Defect, KafkaVersion};
use itertools::Itertools;

use crate::{Error, Result};

/// The changes of `java/Fixes.java` that the simulator can make too.
const FIXES: [RealFix; 9] = [
    RealFix::Rule("caught-up-join"),
    RealFix::Defect(Defect::ExpiredFirstAttempt),
    RealFix::Defect(Defect::ForgottenProposal),
    RealFix::Defect(Defect::ReassignedBelowMinIsr),
    RealFix::Defect(Defect::RemovedLastLeader),
    RealFix::Defect(Defect::RemovedReplicaElected),
    RealFix::Defect(Defect::StaleFetchOffset),
    RealFix::Defect(Defect::StaleMinIsr),
    RealFix::Defect(Defect::StuckReassignment),
];
/// The release that the [`FIXES`] are written for.
const FIXED_RELEASE: &str = "4.4.0";

/// One of our own changes to Kafka's classes.
#[derive(Clone, Copy)]
pub(crate) enum RealFix {
    /// Removes this defect.
    Defect(Defect),
    /// Adds the ISR rule with this name in the library of rules.
    Rule(&'static str),
}

impl RealFix {
    /// Finds the fix with this name.
    ///
    /// # Errors
    /// If real brokers have no such fix.
    pub(crate) fn named(name: &str) -> Result<RealFix> {
        match FIXES.into_iter().find(|fix| fix.name() == name) {
            Some(fix) => Ok(fix),
            None => invalid(format!(
                "--fixed {name}: no such fix for real brokers; accepted are {}",
                FIXES.map(RealFix::name).join(", ")
            )),
        }
    }

    fn name(self) -> &'static str {
        match self {
            RealFix::Defect(defect) => defect.name(),
            RealFix::Rule(name) => name,
        }
    }
}

/// A version of Kafka, and the profile that simulates it.
#[derive(Clone)]
pub struct Version {
    /// The full version, such as `4.0.2` or `4.5.0-SNAPSHOT`.
    pub name: String,
    /// The profile that simulates this version. It also selects KRaft or ZooKeeper.
    pub profile: Profile,
    /// The version that decides how brokers are configured. An unknown one has that of its profile.
    number: KafkaVersion,
}

impl std::str::FromStr for Version {
    type Err = Error;

    fn from_str(name: &str) -> Result<Version> {
        Version::new(name, None)
    }
}

impl Version {
    /// Uses the `given` profile, or else the one that covers the version. Fails if the version cannot run with it.
    fn new(name: &str, given: Option<Profile>) -> Result<Version> {
        let release = KafkaVersion::parse(name.split('-').next().unwrap_or(name));
        let known = release.and_then(|release| Profile::covering(release, None));
        let Some(profile) = given.or(known.clone()) else {
            let latest = Profile::LATEST.base_name();
            return invalid(format!(
                "unknown Kafka version {name}; say how to configure it, such as --profile {latest}"
            ));
        };

        let has_controller = |number: &KafkaVersion| {
            if profile.controller.has_zookeeper() {
                (KafkaVersion::new(0, 10)..KafkaVersion::new(4, 0)).contains(number)
            } else {
                *number >= KafkaVersion::new(3, 3)
            }
        };
        let number = known.and(release).or(profile.version);
        let is_plain_version = profile.is_kafka_version() && profile.custom.is_none();
        match number.filter(has_controller) {
            Some(number) if is_plain_version => Ok(Version {
                name: name.to_owned(),
                profile,
                number,
            }),
            _ => invalid(format!(
                "Kafka {name} cannot run with the profile {}; expected that of a version, with ZooKeeper \
                 from 0.10 to 3.9 or with KRaft from 3.3 on",
                profile.name()
            )),
        }
    }

    pub(crate) fn is_at_least(&self, major: u32, minor: u32) -> bool {
        self.number >= KafkaVersion::new(major, minor)
    }
}

/// A release or a folder of jars, with the patches that come before it.
pub struct Build {
    /// The version of Kafka. For a folder, it comes from the name of the broker's jar.
    pub version: Version,
    /// The jars of a folder; empty for a release.
    pub(crate) jars: Vec<PathBuf>,
    /// Folders of classes, and jars.
    pub(crate) patches: Vec<PathBuf>,
    /// The names of our own fixes to apply, sorted.
    pub fixes: Vec<&'static str>,
}

impl Build {
    /// Reads the options `--kafka`, `--classpath` and `--profile`. It starts and downloads nothing.
    ///
    /// # Errors
    /// If a path has no usable classes, or the version has no profile.
    pub fn find(kafka: &str, classpath: &[PathBuf], profile: Option<Profile>) -> Result<Build> {
        let is_release = KafkaVersion::parse(kafka).is_some_and(KafkaVersion::is_release);
        let (name, jars) = if is_release {
            (kafka.to_owned(), Vec::new())
        } else {
            distribution(kafka)?
        };

        let entries = classpath.iter().flat_map(std::env::split_paths);
        Ok(Build {
            version: Version::new(&name, profile)?,
            jars,
            patches: entries
                .map(|entry| patch(&entry))
                .flatten_ok()
                .try_collect()?,
            fixes: Vec::new(),
        })
    }

    /// Whether the user named a release, whose jars come from Maven.
    pub(crate) fn is_release(&self) -> bool {
        self.jars.is_empty()
    }

    /// Reads the option `--fixed`. [`Kafka::open`](crate::Kafka::open) checks the classes, and changes them.
    ///
    /// # Errors
    /// If a name has no fix for real brokers, or the fix is for another version.
    pub fn with_fixes(mut self, names: &[String]) -> Result<Build> {
        for name in names.iter().sorted().dedup() {
            let fix = RealFix::named(name)?;
            if self.version.name != FIXED_RELEASE {
                return invalid(format!(
                    "--fixed {name}: the fix does not fit Kafka {}; expected --kafka {FIXED_RELEASE}",
                    self.version.name
                ));
            }
            self.fixes.push(fix.name());
        }
        Ok(self)
    }
}

/// Returns the version and the jars of a folder.
fn distribution(folder: &str) -> Result<(String, Vec<PathBuf>)> {
    let root = std::fs::canonicalize(folder).ok();
    let jars = root.and_then(|path| files(&path.join("libs")).or_else(|_| files(&path)).ok());
    let mut jars = jars.unwrap_or_default();
    let is_extra = |jar: &Path| {
        ["-sources.jar", "doc.jar", "-test.jar", "-fixtures.jar"]
            .iter()
            .any(|end| name(jar).ends_with(end))
    };
    jars.retain(|jar| is_jar(jar) && !is_extra(jar));

    // Java would take the first of two versions, which may be left from an older build.
    let artifact = |jar| name(jar).split(|c: char| c.is_ascii_digit()).next();
    let duplicate = jars
        .array_windows()
        .find(|[one, other]| name(one).starts_with("kafka") && artifact(one) == artifact(other));
    // The jars are sorted by name, so two versions are neighbours.
    if let Some([one, other]) = duplicate {
        let one = name(one);
        let other = name(other);
        return invalid(format!(
            "--kafka {folder} has both {one} and {other}; keep one"
        ));
    }

    // The name of the broker's jar has Scala's version and then Kafka's: `kafka_2.13-4.4.0.jar`.
    let broker = jars.iter().find_map(|jar| name(jar).strip_prefix("kafka_"));
    match broker.and_then(|versions| versions.split_once('-')) {
        Some((_, version)) => Ok((version.replace(".jar", ""), jars)),
        None => invalid(format!(
            "--kafka {folder}: expected a release such as 4.4.0 or 0.10.1.1, or a folder that has \
             kafka_2.13-VERSION.jar and its dependencies, directly or in libs/"
        )),
    }
}

/// Returns the entries of the class path for a jar, or for a folder with classes or jars.
fn patch(given: &Path) -> Result<Vec<PathBuf>> {
    let refuse = |reason: &str| {
        Error::Invalid(format!(
            "--classpath {}: {reason}; expected a jar, or the folder that has kafka/ or org/ with compiled classes",
            given.display()
        ))
    };

    let root = given
        .canonicalize()
        .map_err(|error| refuse(&error.to_string()))?;
    let mut entries = Vec::new();
    // Java silently ignores a damaged jar, and a class that is not at the path of its package.
    for file in all_files(&root)? {
        let bytes = std::fs::read(&file).map_err(Error::file(&file))?;
        let has = |part: &[u8]| bytes.windows(part.len()).rev().any(|window| window == part);
        let inner = file.strip_prefix(&root).unwrap_or(&file);
        let inner = inner
            .to_string_lossy()
            .replace(std::path::MAIN_SEPARATOR, "/");
        if let Some(class) = inner.strip_suffix(".class") {
            // A class file contains its own name, after two bytes with the length.
            let constant = [&(class.len() as u16).to_be_bytes(), class.as_bytes()].concat();
            if !has(&constant) && !class.starts_with("META-INF") {
                return Err(refuse(&format!(
                    "{inner} does not define the class {class}"
                )));
            }
            // The folder comes before its jars. `dedup` below leaves it there once.
            entries.insert(0, root.clone());
        } else if is_jar(&file) && !has(ZIP_END) {
            return Err(refuse(&format!("{} is damaged", name(&file))));
        } else if is_jar(&file) && has(b".class") {
            entries.push(file);
        }
    }

    entries.dedup();
    if entries.is_empty() {
        return Err(refuse("no classes"));
    }
    Ok(entries)
}

/// Begins the last record of a complete jar.
const ZIP_END: &[u8] = b"PK\x05\x06";

fn invalid<T>(message: String) -> Result<T> {
    Err(Error::Invalid(message))
}

fn is_jar(path: &Path) -> bool {
    name(path).ends_with(".jar")
}

/// Returns the last part of a path; empty if there is none, or if it is not UTF-8.
pub(crate) fn name(path: &Path) -> &str {
    path.file_name()
        .and_then(|name| name.to_str())
        .unwrap_or("")
}

/// Returns the entries of a folder, sorted.
pub(crate) fn files(folder: &Path) -> Result<Vec<PathBuf>> {
    let entries = std::fs::read_dir(folder).map_err(Error::file(folder))?;
    Ok(entries
        .flatten()
        .map(|entry| entry.path())
        .sorted()
        .collect())
}

/// Returns a regular file, or those at any depth of a folder.
pub(crate) fn all_files(path: &Path) -> Result<Vec<PathBuf>> {
    if !path.is_dir() {
        return Ok(path
            .is_file()
            .then(|| path.to_owned())
            .into_iter()
            .collect::<Vec<_>>());
    }
    files(path)?
        .iter()
        .map(|entry| all_files(entry))
        .flatten_ok()
        .collect()
}
