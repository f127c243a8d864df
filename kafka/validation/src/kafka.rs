//! The released jars of a Kafka version.

use std::collections::HashSet;
use std::path::{Path, PathBuf};
use std::process::Command;

use isrlab_sim::protocol::Profile;

use crate::{Error, Result, read, write};

/// A release of Kafka, and the profile that simulates it.
#[derive(Clone)]
pub struct Version {
    /// For example `4.0.2`.
    pub name: String,
    pub(crate) profile: Profile,
    /// The parts of `name`, such as `[4, 0, 2]`.
    numbers: Vec<u32>,
}

impl std::str::FromStr for Version {
    type Err = Error;

    fn from_str(name: &str) -> Result<Version> {
        let numbers: Vec<u32> = name
            .split('.')
            .map(str::parse)
            .collect::<Result<_, _>>()
            .unwrap_or_default();
        let minor = name.rsplit_once('.').map_or("", |(minor, _)| minor);
        let profile = [name, minor]
            .into_iter()
            .find_map(|name| format!("kafka-{name}").parse().ok());
        match (profile, &numbers[..]) {
            (Some(profile), [0, 10 | 11, _, _] | [1..=u32::MAX, _, _]) => Ok(Version {
                name: name.to_owned(),
                profile,
                numbers,
            }),
            _ => Err(Error::UnknownVersion),
        }
    }
}

impl Version {
    pub(crate) fn is_at_least(&self, major: u32, minor: u32) -> bool {
        self.numbers[..2] >= [major, minor][..]
    }
}

/// The jars of one Kafka release, and the clients compiled against them.
pub struct Kafka {
    /// A class path.
    jars: String,
    /// Whether `setpriv` can end a child process together with this one. It is part of Linux.
    has_setpriv: bool,
    /// The name of a file in [`SOURCES`].
    log_config: &'static str,
    pub(crate) folder: PathBuf,
    pub(crate) version: Version,
}

/// This crate's folder, which holds `java/` and the settings of Log4j.
const SOURCES: &str = env!("CARGO_MANIFEST_DIR");

const CLASS_ARCHIVE: &str = "classes.jsa";
const KILL_WITH_PARENT: [&str; 2] = ["--pdeathsig", "KILL"];
/// These options save memory and processor time.
const JAVA_OPTIONS: [&str; 5] = [
    "-Xmx256m",
    "-XX:+UseSerialGC",
    "-XX:TieredStopAtLevel=1",
    "-XX:-UsePerfData",
    "-Dlog4j2.disableJmx=true",
];

impl Kafka {
    /// Downloads the jars of a release with Maven, unless `folder` lists them already, and compiles the clients.
    ///
    /// # Errors
    /// If Java or Maven is missing or fails.
    pub fn install(release: &Version, folder: &Path) -> Result<Kafka> {
        check_java()?;
        let folder =
            std::path::absolute(folder.join(&release.name)).map_err(Error::file(folder))?;
        let kafka = Kafka::download(release, folder, "kafka-tools")?;
        kafka.compile_clients()?;
        Ok(kafka)
    }

    /// Makes all nodes log only what a released Kafka logs. [`record`](crate::record) needs more than that.
    pub fn with_default_log_levels(mut self) -> Kafka {
        self.log_config = "log4j2-default-levels.xml";
        self
    }

    /// Downloads MirrorMaker 2 of the same release. It is separate, because a repository may have a release without it.
    pub(crate) fn install_mirror_maker(&self) -> Result<Kafka> {
        Kafka::download(&self.version, self.folder.join("mirror"), "connect-mirror")
    }

    /// Downloads the broker and the Maven artifact `tools`.
    fn download(release: &Version, folder: PathBuf, tools: &str) -> Result<Kafka> {
        let version = &release.name;
        let scala = if release.is_at_least(2, 4) {
            "2.13"
        } else {
            "2.11"
        };
        let pom = include_str!("../pom.xml")
            .replace("KAFKA_VERSION", version)
            .replace("SCALA_VERSION", scala)
            .replace("TOOLS_ARTIFACT", tools);
        let (pom_file, file) = (folder.join("pom.xml"), folder.join("classpath"));
        let cached = read(&file).unwrap_or_default();
        let has_jars = !cached.is_empty() && std::env::split_paths(&cached).all(|jar| jar.exists());
        if !has_jars || read(&pom_file).unwrap_or_default() != pom {
            eprintln!("Downloading Kafka {version} and {tools} with Maven");
            write(&pom_file, &pom)?;
            let mut maven = Command::new("mvn");
            maven.args([
                "-q",
                "-B",
                "-Dstyle.color=never",
                "dependency:build-classpath",
                "-Dmdep.outputFile=classpath",
            ]);
            run_tool("Maven", maven.current_dir(&folder))?;
            // An archive belongs to one class path. It may not exist.
            let _ = std::fs::remove_file(folder.join(CLASS_ARCHIVE));
        }
        let mut setpriv = Command::new("setpriv");
        Ok(Kafka {
            jars: read(&file)?,
            has_setpriv: run_tool("setpriv", setpriv.args(KILL_WITH_PARENT).arg("true")).is_ok(),
            log_config: "log4j2.xml",
            folder,
            version: release.clone(),
        })
    }

    fn compile_clients(&self) -> Result<()> {
        let mut javac = Command::new("javac");
        javac.args([
            "-J-XX:TieredStopAtLevel=1",
            "-proc:none",
            "-cp",
            &self.jars,
            "-d",
        ]);
        javac
            .arg(self.folder.join("classes"))
            .current_dir(format!("{SOURCES}/java"))
            .arg("Clients.java");
        javac.args(
            self.version
                .is_at_least(2, 4)
                .then_some("MirrorClients.java"),
        );
        javac.args(
            self.version
                .is_at_least(3, 3)
                .then_some("OperatorClients.java"),
        );
        javac.args(
            self.version
                .is_at_least(4, 2)
                .then_some("ShareClients.java"),
        );
        run_tool("javac", &mut javac)
    }

    /// Returns the folder with the data and the logs of a scenario's last run.
    pub(crate) fn run_folder(&self, scenario: &str) -> PathBuf {
        self.folder.join("runs").join(format!("{scenario}.run"))
    }

    pub(crate) fn class_archive(&self) -> PathBuf {
        self.folder.join(CLASS_ARCHIVE)
    }

    /// Writes an archive of the classes that the processes of a run have loaded.
    pub(crate) fn archive_classes(&self, run: &Path) -> Result<()> {
        let (mut seen, mut all) = (HashSet::new(), String::new());
        for entry in std::fs::read_dir(run).map_err(Error::file(run))?.flatten() {
            if entry.path().extension().is_none_or(|end| end != "classes") {
                continue;
            }
            // A killed process can leave an incomplete line. The ids are valid only within one list.
            let text = read(&entry.path())?;
            let complete = text.rsplit_once('\n').unwrap_or_default().0;
            for line in complete.lines().filter(|line| !line.contains(" source: ")) {
                let class = line.split(" id: ").next().unwrap_or(line);
                if seen.insert(class.to_owned()) {
                    all.extend([class, "\n"]);
                }
            }
        }
        let (list, archive) = (run.join("all.classlist"), run.join(CLASS_ARCHIVE));
        write(&list, &all)?;
        let mut java = Command::new("java");
        java.args(["-Xshare:dump", "-XX:+UseSerialGC", "-cp", &self.jars])
            .arg(format!("-XX:SharedClassListFile={}", list.display()))
            .arg(format!("-XX:SharedArchiveFile={}", archive.display()));
        run_tool("java -Xshare:dump", &mut java)?;
        std::fs::rename(&archive, self.class_archive()).map_err(Error::file(&archive))
    }

    /// Returns a command that runs the Java main class `class` and logs to the file `log`.
    pub(crate) fn java(&self, class: &str, log: &Path) -> Command {
        let mut java = Command::new(if self.has_setpriv { "setpriv" } else { "java" });
        if self.has_setpriv {
            java.args(KILL_WITH_PARENT).arg("java");
        }
        let sharing = if self.class_archive().exists() {
            format!("-XX:SharedArchiveFile={}", self.class_archive().display())
        } else {
            let list = log.with_extension(format!("{class}.classes"));
            format!("-XX:DumpLoadedClassList={}", list.display())
        };
        let classpath = format!("{}:{}", self.jars, self.folder.join("classes").display());
        java.args(JAVA_OPTIONS)
            .args([&sharing, "-Duser.timezone=UTC"])
            .arg(format!(
                "-Dlog4j2.configurationFile={SOURCES}/{}",
                self.log_config
            ))
            .arg(format!("-Disrlab.log={}", log.display()))
            .args(["-cp", &classpath, class]);
        java
    }
}

fn check_java() -> Result<()> {
    let output = Command::new("java")
        .arg("-version")
        .output()
        .map_err(Error::spawn("java"))?;
    let text = String::from_utf8_lossy(&output.stderr).into_owned();
    let version = text.split('"').nth(1).unwrap_or_default();
    let major: u32 = version
        .split(['.', '-'])
        .next()
        .and_then(|major| major.parse().ok())
        .unwrap_or(0);
    if major >= 17 {
        Ok(())
    } else {
        Err(Error::JavaTooOld {
            version: version.to_owned(),
        })
    }
}

/// Runs a command to its end. `tool` names it in the error.
pub(crate) fn run_tool(tool: &'static str, command: &mut Command) -> Result<()> {
    let result = command
        .output()
        .map_err(Error::spawn(&command.get_program().to_string_lossy()))?;
    let output = String::from_utf8_lossy(&[result.stdout, result.stderr].concat()).into_owned();
    if result.status.success() {
        Ok(())
    } else {
        Err(Error::ToolFailed { tool, output })
    }
}
