//! The playground's server and export. The tests of its page are in `cli/tests/browser`.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::process::{Child, Stdio};

use crate::common::*;

/// A running `isrlab play`.
struct Server {
    child: Child,
    /// Address and port.
    host: String,
    /// The secret path of the page.
    path: String,
}

impl Server {
    fn start(lab: &Lab) -> Self {
        let mut command = lab.command(&["play", "--port", "0"]);
        let mut child = command
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .expect("it starts");
        let mut line = String::new();
        BufReader::new(child.stdout.take().unwrap())
            .read_line(&mut line)
            .unwrap();
        let (_, url) = line.trim().split_once("http://").expect("an address");
        let (host, path) = url.split_at(url.find('/').unwrap());
        Server {
            child,
            host: host.to_owned(),
            path: path.to_owned(),
        }
    }

    /// Sends raw text and returns the response.
    fn response(&self, request: &str) -> String {
        let mut stream = TcpStream::connect(&self.host).unwrap();
        // The server may close the connection before it has read everything.
        let _ = stream.write_all(request.as_bytes());
        let mut response = String::new();
        let _ = stream.read_to_string(&mut response);
        response
    }

    /// Returns the status code, or `None` if the server closes without a response.
    fn status(&self, request: &str) -> Option<u16> {
        let response = self.response(request);
        response.split(' ').nth(1).map(|code| code.parse().unwrap())
    }

    fn get(&self, path: &str, host: &str) -> Option<u16> {
        self.status(&format!("GET {path} HTTP/1.1\r\nHost: {host}\r\n\r\n"))
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

#[test]
fn the_server_requires_its_own_host_and_the_secret_path() {
    let lab = Lab::new();
    let server = Server::start(&lab);
    assert_eq!(server.get(&server.path, &server.host), Some(200));
    assert_eq!(server.get("/", &server.host), Some(404));
    for host in ["[::1]", "[::1]:80", "LOCALHOST", "LocalHost:80"] {
        assert_eq!(server.get(&server.path, host), Some(200), "{host}");
        assert_eq!(server.get("/", host), Some(404), "{host}");
    }
    for host in [
        "example.org",
        "localhost.example.org",
        "[::1].example.org",
        "[::2]",
    ] {
        assert_eq!(server.get(&server.path, host), Some(403), "{host}");
    }
}

#[test]
fn an_old_address_runs_nothing_and_shows_no_file() {
    let server = Server::start(&Lab::new());
    let Server { host, path, .. } = &server;
    let old = format!("/{}/", "0".repeat(32));
    let page =
        |path: &str| server.response(&format!("GET {path} HTTP/1.1\r\nHost: {host}\r\n\r\n"));
    assert!(page(path).contains("Three healthy brokers"));
    assert!(page(&old).contains(r#"data-text="""#));
    for action in ["ask", "request", "request/1", "clip", "stop", "progress"] {
        let post = |path: &str| {
            server.status(&format!(
                "POST {path}{action} HTTP/1.1\r\nHost: {host}\r\n\r\n"
            ))
        };
        assert_eq!([post(path), post(&old)], [Some(200), Some(403)], "{action}");
    }
}

#[test]
fn a_folder_of_results_and_many_profiles_open() {
    let lab = Lab::new();
    lab.write("module.wasm", "");
    lab.write("small.toml", SMALL);
    let export = "--export site --module module.wasm";
    lab.run_line("isrlab replay small.toml --seed 77 --out out")
        .code(0);
    lab.run_line(&format!("isrlab play out {export}")).code(0);
    assert!(lab.read("site/index.html").contains("seed = 77"));

    let profiles =
        ["2.8", "3.3", "3.6", "3.9", "4.4"].map(|version| format!("--profile kafka-{version}"));
    lab.run_line(&format!("isrlab play {} {export}", profiles.join(" ")))
        .code(0)
        .err_has("also have kafka-4.4");
}

#[test]
fn the_server_accepts_all_cookies_that_a_browser_keeps() {
    let server = Server::start(&Lab::new());
    let Server { host, path, .. } = &server;
    let cookies = format!("name={}; ", "x".repeat(4_092)).repeat(180);
    let request = format!("GET {path} HTTP/1.1\r\nHost: {host}\r\nCookie: {cookies}\r\n\r\n");
    assert_eq!(server.status(&request), Some(200));
}

#[test]
fn the_server_listens_on_ipv6_if_the_machine_has_it() {
    let mut server = Server::start(&Lab::new());
    if std::net::TcpListener::bind("[::1]:0").is_ok() {
        server.host = server.host.replace("127.0.0.1", "[::1]");
    }
    assert_eq!(server.get(&server.path, &server.host), Some(200));
}

#[test]
#[ignore = "slow: .ci/run"]
fn the_server_survives_oversized_and_unfinished_requests() {
    let lab = Lab::new();
    let server = Server::start(&lab);
    let post = |length: usize, body: &str| {
        server.status(&format!(
            "POST / HTTP/1.1\r\nContent-Length: {length}\r\n\r\n{body}"
        ))
    };
    let too_long = "x".repeat(8 * 1024 * 1024 + 1);
    assert_eq!(post(too_long.len(), &too_long), Some(413));
    assert_eq!(server.get("/", &too_long[..2_000_000]), Some(431));

    // Each of these requests waits for the server's read timeout, so they wait together.
    std::thread::scope(|scope| {
        scope.spawn(|| assert_eq!(post(99_999_999_999_999, ""), Some(408)));
        assert_eq!(server.status("GET / HTTP/1.1\r\nHost: loc"), None);
    });
    assert_eq!(server.get(&server.path, &server.host), Some(200));
}

#[test]
fn the_server_does_not_reset_a_connection_with_unread_input() {
    let server = Server::start(&Lab::new());
    let mut stream = TcpStream::connect(&server.host).unwrap();
    let request = format!("GET / HTTP/1.1\r\nHost: {}", "x".repeat(2_000_000));
    stream.write_all(request.as_bytes()).unwrap();

    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    assert!(response.starts_with("HTTP/1.1 431"), "{response}");

    // A reset would follow the end of the response immediately.
    std::thread::sleep(std::time::Duration::from_millis(50));
    assert!(stream.take_error().unwrap().is_none());
}

#[test]
fn the_server_responds_after_a_half_close_and_refuses_other_methods() {
    let server = Server::start(&Lab::new());
    let Server { host, path, .. } = &server;
    let mut stream = TcpStream::connect(host).unwrap();
    write!(stream, "GET {path} HTTP/1.1\r\nHost: {host}\r\n\r\n").unwrap();
    stream.shutdown(std::net::Shutdown::Write).unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    assert!(response.starts_with("HTTP/1.1 200"), "{response}");
    assert_eq!(
        server.status(&format!("PUT {path} HTTP/1.1\r\nHost: {host}\r\n\r\n")),
        Some(400)
    );
}

#[test]
fn a_site_gets_the_licence_notices_of_its_module() {
    let lab = Lab::new();
    lab.write("module.wasm", "");
    let export = "isrlab play --export site --module module.wasm";
    lab.run_line(export).err_has("lacks licence notices");
    lab.write("isrlab-licenses.txt", "MIT");
    lab.run_line(export).code(0);
    assert_eq!(lab.read("site/isrlab-licenses.txt"), "MIT");
}

#[test]
fn a_missing_module_is_explained() {
    let lab = Lab::new();
    let got = lab
        .run(&["play", "--export", "site", "--module", "none.wasm"])
        .code(2);
    assert!(
        got.err.contains(
            "cargo rustc -p isrlab-playground --crate-type cdylib --target wasm32-unknown-unknown"
        ),
        "{}",
        got.err
    );
    assert!(!lab.path("site").exists());
}

#[test]
fn the_text_of_the_page_runs_like_a_replay_with_the_same_options() {
    let lab = Lab::new();
    lab.write("module.wasm", "");
    // Kafka 3.3 lacks the second setting.
    lab.write(
        "server.properties",
        "min.insync.replicas=3\nlog.message.timestamp.after.max.ms=5\n",
    );
    let scenario = "broker-killed --set producer.app.rate=5/s";
    let options = format!(
        "{scenario} --properties server.properties --set broker.session.timeout.ms=4s --seed 7 \
         --profile kafka-3.3.2 --rule hybrid --set rule.records=9"
    );
    let export = format!("isrlab play {options} --export site --module module.wasm");
    lab.run_line(&export).code(0);
    let page = lab.read("site/index.html");
    let (_, rest) = page.split_once("data-text=\"").unwrap();
    let mut text = rest.split('"').next().unwrap().to_owned();
    for (entity, plain) in [
        ("&quot;", "\""),
        ("&lt;", "<"),
        ("&gt;", ">"),
        ("&amp;", "&"),
    ] {
        text = text.replace(entity, plain);
    }
    lab.write("page.toml", text);
    let cells = |input: &str| {
        let line = format!("isrlab replay {input} --no-files --format json");
        lab.run_line(&line).code(0).json()["cells"][0]["metrics"].take()
    };
    let of_page = cells("page.toml");
    assert_eq!(of_page, cells(&options));
    assert_ne!(of_page, cells(&format!("{scenario} --profile kafka-3.3")));
    lab.run_line(&format!("{export} --profile kafka-4.4"))
        .code(0)
        .err_has("leaves out kafka-3.3");
}
