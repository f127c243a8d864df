//! Makes a build of Kafka ready to run. Only downloads are cached, so nothing can hide a patch or a rebuilt jar.

use std::env;
use std::ffi::OsString;
use std::fs::{File, TryLockError};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use isrlab_kafka::logs::number_after;
use sha2::{Digest, Sha256};
use tempfile::TempDir;

use crate::build::{all_files, files, name};
use crate::cards::{CLIENTS, Cards};
use crate::faults::drops_packets;
use crate::{Build, Error, Monitor, Phase, Plan, Result, Version, write};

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

/// The first five save memory and processor time.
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
    clients: TempDir,
    pub(crate) version: Version,
    pub(crate) monitor: Monitor<'a>,
}

impl<'a> Kafka<'a> {
    /// Checks that this machine can run `plan`, downloads missing jars, applies the fixes, and compiles the plan's clients.
    ///
    /// # Errors
    /// If a program or a jar is missing, a fix does not fit, or Maven or `javac` fails.
    pub fn open(build: &Build, plan: &Plan, monitor: Monitor<'a>) -> Result<Kafka<'a>> {
        let checked = check_machine(plan);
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
            monitor,
        };
        kafka.compile(plan.main_class())?;
        Ok(kafka)
    }

    fn compile(&self, class: &str) -> Result<()> {
        for (class, text) in SOURCES {
            write(&self.clients.path().join(format!("{class}.java")), text)?;
        }
        let mut javac = Command::new("javac");
        javac
            .current_dir(&self.clients)
            .args(["-J-XX:TieredStopAtLevel=1", "-proc:none", "--release=17"])
            .args(["-sourcepath", ".", &format!("{class}.java"), "-cp"])
            .arg(&self.classpath)
            .args(self.version.is_at_least(3, 0).then_some("CreateTopic.java"));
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
    monitor: Monitor<'_>,
) -> Result<PathBuf> {
    if !entries.iter().any(|jar| name(jar).starts_with("javassist")) {
        return Err(Error::Invalid(
            "--kafka: the folder lacks javassist-VERSION.jar, which --fixed needs".to_owned(),
        ));
    }
    let (source, classes) = (work.join("Fixes.java"), work.join("fixed"));
    write(&source, include_str!("../java/Fixes.java"))?;
    let mut java = Command::new("java");
    java.args(JAVA_OPTIONS).arg("-cp").arg(classpath(entries)?);
    java.args([&source, &classes]).args(&build.fixes);
    match monitor.run("--fixed", &mut java, || Ok(())) {
        Err(Error::Process(text)) if text.contains("does not fit") => Err(Error::Invalid(text)),
        result => result.map(|()| classes),
    }
}

fn check_machine(plan: &Plan) -> Result<()> {
    if !cfg!(unix) {
        return Err(Error::Invalid(
            "real brokers need Linux or macOS; on Windows, use WSL".to_owned(),
        ));
    }
    for program in ["java", "javac"] {
        let output = Command::new(program).arg("--version").output();
        let text = output.map(|it| it.stdout).unwrap_or_default();
        if number_after(&String::from_utf8_lossy(&text), " ") < Some(17) {
            return Err(Error::Invalid(format!(
                "`{program}` is not on the PATH, or too old; install a Java Development Kit 17 or later"
            )));
        }
    }
    if plan.spec.has_shared_limits() {
        Cards::new(1..2)?.limit(1, [Some(1_000_000); 2])?;
    }
    if plan.spec.faults.iter().any(drops_packets) {
        Cards::new(1..2)?.drop_packets([(1, CLIENTS)].into())?;
    }
    Ok(())
}

fn jars(build: &Build, plan: &Plan, monitor: Monitor<'_>) -> Result<Vec<PathBuf>> {
    let version = &build.version.name;
    // A repository may have a release without MirrorMaker 2.
    let tools = plan.mirror.map_or("kafka-tools", |_| "connect-mirror");
    if build.jars.is_empty() {
        let is_recent = build.version.is_at_least(2, 4);
        let broker = if is_recent {
            "kafka_2.13"
        } else {
            "kafka_2.11"
        };
        let properties = format!("-Dkafka={version} -Dbroker={broker} -Dtools={tools}");
        return download(&format!("kafka-{version}"), &properties, monitor);
    }
    let has = |start: &str| build.jars.iter().any(|jar| name(jar).starts_with(start));
    let tools = crate::limits::has_share_group_or_mirror(&plan.spec).then_some(tools);
    let mut needed = ["kafka-clients", "scala-library"].into_iter().chain(tools);
    if let Some(jar) = needed.find(|jar| !(0..10).any(|digit| has(&format!("{jar}-{digit}")))) {
        return Err(Error::Invalid(format!(
            "--kafka: the folder lacks {jar}-VERSION.jar, which this scenario needs"
        )));
    }
    if ["log4j-api", "log4j-core", "log4j-slf4j"]
        .into_iter()
        .all(has)
    {
        return Ok(build.jars.clone());
    }
    Ok([download("log4j2", "", monitor)?, build.jars.clone()].concat())
}

/// Returns the jars of `pom.xml` from the user's cache. A folder gets its final name only when it is complete.
fn download(name: &str, properties: &str, monitor: Monitor<'_>) -> Result<Vec<PathBuf>> {
    let root = env::var_os("XDG_CACHE_HOME").map(PathBuf::from);
    let root = (root.filter(|it| it.is_absolute()))
        .or_else(|| Some(env::home_dir()?.join(".cache")))
        .ok_or_else(|| Error::Invalid("no folder for downloads; set XDG_CACHE_HOME".to_owned()))?;
    let (cache, pom) = (root.join("isrlab"), include_str!("../pom.xml"));
    let key = Sha256::digest([pom, properties].concat());
    let folder = cache.join(format!("{name}-{key:.8x}"));
    if folder.exists() {
        return files(&folder);
    }
    if !env::split_paths(&env::var_os("PATH").unwrap_or_default())
        .any(|it| it.join("mvn").is_file())
    {
        return Err(Error::Invalid(format!(
            "`mvn` is not on the PATH; install Maven to download {name}, or give --kafka a distribution of 4.0 or later"
        )));
    }
    (monitor.progress)(Phase::Downloading);
    let lock = std::fs::create_dir_all(&cache).and_then(|()| File::create(cache.join("lock")));
    let lock = lock.map_err(Error::file(&cache))?;
    monitor.wait(Duration::MAX, || {
        Ok(!matches!(lock.try_lock(), Err(TryLockError::WouldBlock)))
    })?;
    if !folder.exists() {
        let work = TempDir::new_in(&cache).map_err(Error::file(&cache))?;
        write(&work.path().join("pom.xml"), pom)?;
        let mut maven = Command::new("mvn");
        maven.args(["-q", "-B", "-U", "dependency:copy-dependencies"]);
        maven.args(properties.split_whitespace()).current_dir(&work);
        let result = monitor.run(&format!("downloading {name}"), &mut maven, || Ok(()));
        result.map_err(|error| match error {
            Error::Process(text) if text.contains("Could not find") => {
                Error::Invalid(Vec::from_iter(text.lines().take(2)).join("\n"))
            }
            other => other,
        })?;
        let jars = work.path().join("target/dependency");
        std::fs::rename(&jars, &folder).map_err(Error::file(&jars))?;
    }
    files(&folder)
}
