//! Downloads jars with Maven, and keeps them in the user's cache.
//!
//! Maven checks a file only while it downloads it, and then trusts its local repository for good. So each download
//! gets an empty local repository. A cached folder is used only while it has the hash that it had after its download.

use std::env;
use std::fs::{File, TryLockError};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use sha2::{Digest, Sha256};
use tempfile::TempDir;

use crate::build::files;
use crate::{Error, Phase, Result, RunControl, read, write};

const POM: &str = include_str!("../pom.xml");
/// With only its prefix, Maven would download several other plugins to find this one.
const GOAL: &str = "org.apache.maven.plugins:maven-dependency-plugin:copy-dependencies";

/// Returns the jars of `pom.xml` with these `properties`. Downloads them unless the cache has them undamaged.
pub(crate) fn download(
    name: &str,
    properties: &str,
    monitor: RunControl<'_>,
) -> Result<Vec<PathBuf>> {
    let cache = cache_folder()?;
    let key = Sha256::digest([POM, properties].concat());
    let folder = cache.join(format!("{name}-{key:.8x}"));
    let hash_file = folder.with_added_extension("sha256");
    let is_intact =
        || read(&hash_file).is_ok_and(|saved| hash(&folder).is_ok_and(|now| now == saved));
    if is_intact() {
        return files(&folder);
    }

    let search_path = env::var_os("PATH").unwrap_or_default();
    let has_maven = env::split_paths(&search_path).any(|path| path.join("mvn").is_file());
    if !has_maven {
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

    // Another process may have downloaded the jars while this one waited for the lock.
    if !is_intact() {
        let work = TempDir::new_in(&cache).map_err(Error::file(&cache))?;
        let jars = run_maven(name, properties, work.path(), monitor)?;
        write(&hash_file, &hash(&jars)?)?;
        if folder.exists() {
            std::fs::remove_dir_all(&folder).map_err(Error::file(&folder))?;
        }
        std::fs::rename(&jars, &folder).map_err(Error::file(&jars))?;
    }
    files(&folder)
}

/// Downloads the jars in the empty folder `work`, and returns the folder that has them.
fn run_maven(
    name: &str,
    properties: &str,
    work: &Path,
    monitor: RunControl<'_>,
) -> Result<PathBuf> {
    write(&work.join("pom.xml"), POM)?;
    let mut maven = Command::new("mvn");
    maven.args(["-q", "-B", "--strict-checksums", GOAL]);
    maven.arg(format!(
        "-Dmaven.repo.local={}",
        work.join("repository").display()
    ));
    maven.args(properties.split_whitespace()).current_dir(work);

    match monitor.run(&format!("downloading {name}"), &mut maven, || Ok(())) {
        Ok(()) => Ok(work.join("target/dependency")),
        Err(Error::Process(text)) if text.contains("Could not find") => Err(Error::Invalid(
            text.lines().take(2).collect::<Vec<_>>().join("\n"),
        )),
        Err(error) => Err(error),
    }
}

/// Returns a hash of all files in a folder.
fn hash(folder: &Path) -> Result<String> {
    let mut hasher = Sha256::new();
    for file in files(folder)? {
        hasher.update(std::fs::read(&file).map_err(Error::file(&file))?);
    }
    Ok(format!("{:x}", hasher.finalize()))
}

/// Returns isrlab's folder in the user's cache.
fn cache_folder() -> Result<PathBuf> {
    let configured = env::var_os("XDG_CACHE_HOME").map(PathBuf::from);
    let root = configured
        .filter(|path| path.is_absolute())
        .or_else(|| Some(env::home_dir()?.join(".cache")))
        .ok_or_else(|| Error::Invalid("no folder for downloads; set XDG_CACHE_HOME".to_owned()))?;
    Ok(root.join("isrlab"))
}
