//! The released jars of a Kafka version.

use crate::{read, write};
use isrlab_sim::protocol::Profile;
use std::path::{Path, PathBuf};
use std::process::Command;

/// A release of Kafka, and the profile that simulates it.
#[derive(Clone)]
pub struct Version {
    pub name: String,
    pub profile: Profile,
    numbers: Vec<u32>,
}

impl std::str::FromStr for Version {
    type Err = String;

    fn from_str(name: &str) -> Result<Version, String> {
        let numbers: Vec<u32> = name.split('.').map(str::parse).collect::<Result<_, _>>().unwrap_or_default();
        let minor = name.rsplit_once('.').map_or("", |(minor, _)| minor);
        let profile = [name, minor].into_iter().find_map(|name| format!("kafka-{name}").parse().ok());
        match (profile, &numbers[..]) {
            (Some(profile), [0, 10 | 11, _, _] | [1..=u32::MAX, _, _]) => {
                Ok(Version { name: name.to_owned(), profile, numbers })
            }
            _ => {
                Err("expected a release from 0.10 on that isrlab simulates, such as 4.0.2 or 0.10.1.1"
                    .to_owned())
            }
        }
    }
}

impl Version {
    pub(crate) fn is_at_least(&self, major: u32, minor: u32) -> bool {
        self.numbers[..2] >= [major, minor][..]
    }
}

/// What runs Java programs with the jars of one Kafka version.
pub struct Kafka {
    classpath: String,
    pub(crate) folder: PathBuf,
    pub(crate) version: Version,
}

const SOURCES: &str = env!("CARGO_MANIFEST_DIR");

impl Kafka {
    /// Gets the jars of a version with Maven, unless `folder` says where they are.
    ///
    /// # Errors
    /// If Java, Maven or the jars are missing.
    pub fn get(release: &Version, folder: &Path) -> Result<Kafka, String> {
        check_java()?;
        let version = &release.name;
        let folder = std::path::absolute(folder.join(version)).map_err(|error| error.to_string())?;
        let scala = if release.is_at_least(2, 4) { "2.13" } else { "2.11" };
        let pom =
            include_str!("../pom.xml").replace("KAFKA_VERSION", version).replace("SCALA_VERSION", scala);
        let file = folder.join("classpath");
        let known = std::fs::read_to_string(&file).unwrap_or_default();
        let is_there = |classpath: &str| {
            !classpath.is_empty() && std::env::split_paths(classpath).all(|jar| jar.exists())
        };
        if !is_there(&known) || read(&folder.join("pom.xml")).as_ref() != Ok(&pom) {
            eprintln!("Getting Kafka {version} with Maven");
            write(&folder.join("pom.xml"), &pom)?;
            let mut maven = Command::new("mvn");
            maven.args([
                "-q",
                "-B",
                "-Dstyle.color=never",
                "dependency:build-classpath",
                "-Dmdep.outputFile=classpath",
            ]);
            let output = maven.current_dir(&folder).output().map_err(|error| {
                format!("Maven cannot be run ({error}): install it, so that `mvn` gets Kafka's jars")
            })?;
            if !output.status.success() {
                let text = String::from_utf8_lossy(&output.stdout).into_owned();
                let reason = text.lines().find(|line| line.contains("ERROR")).unwrap_or("no reason given");
                return Err(format!("Maven found no Kafka {version}: {reason}"));
            }
        }
        let classpath = format!("{}:{}", read(&file)?, folder.join("classes").display());
        let kafka = Kafka { classpath, folder, version: release.clone() };
        kafka.compile_clients()?;
        Ok(kafka)
    }

    fn compile_clients(&self) -> Result<(), String> {
        let mut javac = Command::new("javac");
        javac.args(["-J-XX:TieredStopAtLevel=1", "-proc:none", "-cp", &self.classpath, "-d"]);
        javac.arg(self.folder.join("classes")).current_dir(format!("{SOURCES}/java")).arg("Clients.java");
        javac.args(self.version.is_at_least(4, 2).then_some("ShareClients.java"));
        output("javac, the compiler of the Java Development Kit,", &mut javac).map(drop)
    }

    pub(crate) fn java(&self, class: &str, log: &Path) -> Command {
        let mut java = Command::new("java");
        java.args(["-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Duser.timezone=UTC"])
            .arg(format!("-Dlog4j2.configurationFile={SOURCES}/log4j2.xml"))
            .arg(format!("-Disrlab.log={}", log.display()))
            .args(["-cp", &self.classpath, class]);
        java
    }
}

fn check_java() -> Result<(), String> {
    const WANTED: &str = "install Java 17 or later, so that `java` runs Kafka";
    let output = Command::new("java").arg("-version").output();
    let output = output.map_err(|error| format!("Java cannot be run ({error}): {WANTED}"))?;
    let text = String::from_utf8_lossy(&output.stderr).into_owned();
    let version = text.split('"').nth(1).unwrap_or_default();
    let major: u32 = version.split(['.', '-']).next().and_then(|major| major.parse().ok()).unwrap_or(0);
    if major >= 17 { Ok(()) } else { Err(format!("Java {version} is too old: {WANTED}")) }
}

/// Runs a command, and returns what it printed.
pub(crate) fn output(name: &str, command: &mut Command) -> Result<String, String> {
    let output = command.output().map_err(|error| format!("{name} cannot be run: {error}"))?;
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    if output.status.success() { Ok(text) } else { Err(format!("{name} failed: {text}")) }
}
