//! The downloads of `isrlab reproduce`, from a repository on the loopback address. No broker starts.

use std::io::{BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpListener};
use std::path::PathBuf;
use std::process::Command;

use crate::common::{Got, Lab, files};

const JAR: &str = "javax/xml/bind/jaxb-api/2.3.1/jaxb-api-2.3.1.jar";
const PAGE: &str = "<html>Please log in</html>";

/// Serves the files of a folder until the tests end.
fn serve(folder: PathBuf) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let head: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
            let path = head.first().and_then(|line| line.split(' ').nth(1));
            let file = path.and_then(|path| std::fs::read(folder.join(&path[1..])).ok());

            let status = if file.is_some() { 200 } else { 404 };
            let body = file.unwrap_or_default();
            let length = body.len();
            let head = format!("HTTP/1.0 {status} \r\nContent-Length: {length}\r\n\r\n");
            let _ = stream.write_all(&[head.as_bytes(), &body].concat());
        }
    });
    address
}

/// Returns a lab whose Maven uses a server for the folder `served`, and whose `libs` lack Log4j.
fn lab_with_repository() -> Lab {
    let lab = Lab::new();
    lab.write(
        "pom.xml",
        include_str!("../../../../kafka/validation/pom.xml"),
    );
    let mut maven = Command::new("mvn");
    maven
        .current_dir(lab.path(""))
        .args(["-q", "-B", "-Dmaven.repo.local=served"]);
    maven.arg("org.apache.maven.plugins:maven-dependency-plugin:copy-dependencies");
    Got::of("mvn".to_owned(), maven.output().unwrap()).code(0);

    let address = serve(lab.path("served"));
    let mirror = format!("<id>test</id><mirrorOf>*</mirrorOf><url>http://{address}</url>");
    let settings = format!("<settings><mirrors><mirror>{mirror}</mirror></mirrors></settings>");
    std::fs::create_dir(lab.path(".m2")).unwrap();
    lab.write(".m2/settings.xml", settings);

    // These jars are empty, so the command ends when it compiles the clients.
    std::fs::create_dir(lab.path("libs")).unwrap();
    for jar in ["kafka_2.13", "kafka-clients", "scala-library"] {
        lab.write(&format!("libs/{jar}-4.4.0.jar"), "");
    }
    lab
}

fn reproduce(lab: &Lab) -> Got {
    let mut command = lab.command(&["reproduce", "broker-killed", "--kafka", "libs"]);
    command.env("XDG_CACHE_HOME", lab.path("cache"));
    let home = lab.path("");
    command.env(
        "MAVEN_OPTS",
        format!("-XX:TieredStopAtLevel=1 -Duser.home={}", home.display()),
    );
    Got::of("reproduce".to_owned(), command.output().unwrap())
}

fn cached_jar(lab: &Lab) -> Option<PathBuf> {
    let mut cached = files(&lab.path("cache")).into_iter();
    cached.find(|file| file.ends_with("jaxb-api-2.3.1.jar"))
}

#[test]
#[ignore = "needs Java and Maven: .ci/full brokers"]
fn a_wrong_download_is_refused_and_a_damaged_cache_is_replaced() {
    let lab = lab_with_repository();
    let served = format!("served/{JAR}");
    let right = lab.bytes(&served);

    // A proxy answers with a page for the jar, or also for its checksum.
    let checksum = format!("{served}.sha1");
    let right_checksum = lab.bytes(&checksum);
    for file in [&served, &checksum] {
        lab.write(file, PAGE);
        reproduce(&lab)
            .code(3)
            .err_has("Checksum validation failed");
        assert_eq!(cached_jar(&lab), None);
    }
    lab.write(&served, &right);
    lab.write(&checksum, right_checksum);

    // An earlier use of Maven has left the page in the user's repository.
    let local = lab.path(".m2/repository").join(JAR);
    std::fs::create_dir_all(local.parent().unwrap()).unwrap();
    std::fs::write(local, PAGE).unwrap();
    reproduce(&lab).err_has("compiling the clients failed");
    let cached = cached_jar(&lab).unwrap();
    assert!(std::fs::read(&cached).unwrap() == right);

    std::fs::write(&cached, PAGE).unwrap();
    reproduce(&lab).err_has("compiling the clients failed");
    assert!(std::fs::read(&cached).unwrap() == right);

    // An undamaged cache needs no repository.
    std::fs::remove_dir_all(lab.path("served")).unwrap();
    reproduce(&lab).err_has("compiling the clients failed");
}
