//! Makes a build of Kafka ready to run. Only downloads are cached, so nothing can hide a patch or a rebuilt jar.
//!
//! [`Kafka::open`] builds Java's class path. In order, it has the classes with our fixes, the user's patches, Kafka's
//! jars, and the programs of the `java` folder. Those are compiled once per command, against the jars of that build.

use std::env;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;

use isrlab_logs::number_after;
use sha2::{Digest, Sha256};
use tempfile::TempDir;

use crate::build::{all_files, name};
use crate::cards::{CLIENTS, Cards};
use crate::download::download;
use crate::faults::drops_packets;
use crate::{Build, Error, Phase, RealRunPlan, Result, RunControl, Version, write};

/// The oldest version of Java that the harness accepts. The clients are compiled for it.
const JAVA_VERSION_MIN: i64 = 17;

/// The name and the source of each class that runs clients or creates topics.
const SOURCES: [(&str, &str); 5] = [
    ("Clients", include_str!("../java/Clients.java")),
    ("CreateTopic", include_str!("../java/CreateTopic.java")),
    ("MirrorClients", include_str!("../java/MirrorClients.java")),
    (
        "OperatorClients",
        include_str!("../java/OperatorClients.java"),
    ),
    ("ShareClients", include_str!("../java/ShareClients.java")),
];

/// The options of the Java processes. The first five save memory and processor time.
const JAVA_OPTIONS: [&str; 7] = [
    "-Xmx256m",
    "-XX:+UseSerialGC",
    "-XX:TieredStopAtLevel=1",
    "-XX:-UsePerfData",
    "-Dlog4j2.disableJmx=true",
    "-Dlog4j2.configurationFile=log4j2.xml",
    "-Duser.timezone=UTC",
];

/// The classes of a build, and the clients compiled against them.
pub struct Kafka<'a> {
    /// Each patched file and each jar with its SHA-256 hash, in the order of the class path.
    pub hashes: Vec<(PathBuf, String)>,
    /// The settings of Log4j 2. [`record`](crate::record) needs the initial levels.
    pub log_config: &'static str,
    classpath: OsString,
    /// The folder with the compiled clients and the fixed classes.
    clients: TempDir,
    pub(crate) version: Version,
    /// The names of the fixes in these classes.
    pub(crate) fixes: Vec<&'static str>,
    pub(crate) monitor: RunControl<'a>,
}

impl<'a> Kafka<'a> {
    /// Checks that this machine can run `plan`, downloads missing jars, applies the fixes, and compiles the clients.
    ///
    /// # Errors
    /// If a program or a jar is missing, a fix does not fit, or Maven or `javac` fails.
    pub fn open(build: &Build, plan: &RealRunPlan, monitor: RunControl<'a>) -> Result<Kafka<'a>> {
        let checked = check_machine(plan);
        // An interruption can make the check fail, so it takes precedence.
        monitor.check().and(checked)?;

        let mut entries = [build.patches.clone(), jars(build, plan, monitor)?].concat();
        (monitor.progress)(Phase::Preparing);
        let clients = TempDir::new().map_err(Error::file(&env::temp_dir()))?;
        if !build.fixes.is_empty() {
            entries.insert(0, apply_fixes(build, &entries, clients.path(), monitor)?);
        }

        let mut hashes = Vec::new();
        for entry in &entries {
            monitor.check()?;
            for file in all_files(entry)? {
                let bytes = std::fs::read(&file).map_err(Error::file(&file))?;
                let shown = file.strip_prefix(&clients).unwrap_or(&file).to_owned();
                hashes.push((shown, format!("{:x}", Sha256::digest(bytes))));
            }
        }

        entries.push(clients.path().to_owned());
        let kafka = Kafka {
            hashes,
            log_config: include_str!("../log4j2.xml"),
            classpath: classpath(&entries)?,
            clients,
            version: build.version.clone(),
            fixes: build.fixes.clone(),
            monitor,
        };
        kafka.compile(plan.main_class())?;
        Ok(kafka)
    }

    /// Compiles a main class of [`SOURCES`], and the classes that it uses.
    fn compile(&self, class: &str) -> Result<()> {
        for (class, text) in SOURCES {
            write(&self.clients.path().join(format!("{class}.java")), text)?;
        }

        let mut javac = Command::new("javac");
        javac
            .current_dir(&self.clients)
            .args(["-J-XX:TieredStopAtLevel=1", "-proc:none"])
            .arg(format!("--release={JAVA_VERSION_MIN}"))
            .args(["-sourcepath", ".", &format!("{class}.java"), "-cp"])
            .arg(&self.classpath);
        if self.version.is_at_least(3, 0) {
            javac.arg("CreateTopic.java");
        }
        self.monitor
            .run("compiling the clients", &mut javac, || Ok(()))
    }

    /// Returns a command that runs a main class and logs to `NAME.log`.
    pub(crate) fn java(&self, class: &str, name: &str) -> Command {
        let mut java = Command::new("java");
        java.args(JAVA_OPTIONS).arg("-cp").arg(&self.classpath);
        java.args([&format!("-Disrlab.log={name}.log"), class]);
        java
    }
}

fn classpath(entries: &[PathBuf]) -> Result<OsString> {
    env::join_paths(entries).map_err(|error| Error::Invalid(format!("Java's class path: {error}")))
}

/// Returns a new folder in `work`, with the classes of `entries` that the build's fixes have changed.
fn apply_fixes(
    build: &Build,
    entries: &[PathBuf],
    work: &Path,
    monitor: RunControl<'_>,
) -> Result<PathBuf> {
    if !entries.iter().any(|jar| name(jar).starts_with("javassist")) {
        return Err(Error::Invalid(
            "--kafka: the folder lacks javassist-VERSION.jar, which --fixed needs".to_owned(),
        ));
    }

    let source = work.join("Fixes.java");
    let classes = work.join("fixed");
    write(&source, include_str!("../java/Fixes.java"))?;
    let mut java = Command::new("java");
    java.args(JAVA_OPTIONS).arg("-cp").arg(classpath(entries)?);
    java.args([&source, &classes]).args(&build.fixes);
    match monitor.run("--fixed", &mut java, || Ok(())) {
        // `Fixes.java` prints this for a class that it cannot change.
        Err(Error::Process(text)) if text.contains("does not fit") => Err(Error::Invalid(text)),
        result => result.map(|()| classes),
    }
}

/// Fails if this machine lacks Java, or a network feature that the plan needs.
fn check_machine(plan: &RealRunPlan) -> Result<()> {
    if !cfg!(unix) {
        return Err(Error::Invalid(
            "real brokers need Linux or macOS; on Windows, use WSL".to_owned(),
        ));
    }

    for program in ["java", "javac"] {
        let output = Command::new(program).arg("--version").output();
        let text = output.map(|output| output.stdout).unwrap_or_default();
        // The output starts like `javac 17.0.2`. A missing program gives `None`, which is below any version.
        if number_after(&String::from_utf8_lossy(&text), " ") < Some(JAVA_VERSION_MIN) {
            return Err(Error::Invalid(format!(
                "`{program}` is not on the PATH, or too old; \
                 install a Java Development Kit {JAVA_VERSION_MIN} or later"
            )));
        }
    }

    // Try each feature on a throwaway network with one node.
    if plan.spec.has_shared_limits() {
        Cards::new(1..2)?.limit(1, [Some(1_000_000); 2])?;
    }
    if plan.spec.faults.iter().any(drops_packets) {
        Cards::new(1..2)?.drop_packets([(1, CLIENTS)].into())?;
    }
    Ok(())
}

/// Returns Kafka's jars. A release is downloaded, and a folder is checked for the jars that the plan needs.
fn jars(build: &Build, plan: &RealRunPlan, monitor: RunControl<'_>) -> Result<Vec<PathBuf>> {
    let version = &build.version.name;
    // A repository may have a release without MirrorMaker 2.
    let tools = if plan.mirror.is_some() {
        "connect-mirror"
    } else {
        "kafka-tools"
    };
    if build.is_release() {
        let has_scala_2_13 = build.version.is_at_least(2, 4);
        let broker = if has_scala_2_13 {
            "kafka_2.13"
        } else {
            "kafka_2.11"
        };
        let properties = format!("-Dkafka={version} -Dbroker={broker} -Dtools={tools}");
        return download(&format!("kafka-{version}"), &properties, monitor);
    }

    let has = |start: &str| build.jars.iter().any(|jar| name(jar).starts_with(start));
    let has_versioned = |jar: &str| (0..10).any(|digit| has(&format!("{jar}-{digit}")));
    let mut needed = vec!["kafka-clients", "scala-library"];
    if crate::limits::has_share_group_or_mirror(&plan.spec) {
        needed.push(tools);
    }
    if let Some(jar) = needed.into_iter().find(|jar| !has_versioned(jar)) {
        return Err(Error::Invalid(format!(
            "--kafka: the folder lacks {jar}-VERSION.jar, which this scenario needs"
        )));
    }

    // The harness configures logging through Log4j 2, which a folder may lack.
    if ["log4j-api", "log4j-core", "log4j-slf4j"]
        .into_iter()
        .all(has)
    {
        return Ok(build.jars.clone());
    }
    Ok([download("log4j2", "", monitor)?, build.jars.clone()].concat())
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_node_still_logs_after_sigterm() {
        for config in [
            include_str!("../log4j2.xml"),
            include_str!("../log4j2-default-levels.xml"),
        ] {
            let root = config
                .lines()
                .find(|line| line.starts_with("<Configuration"));
            assert!(root.unwrap().contains(r#"shutdownHook="disable""#));
        }
    }
}
