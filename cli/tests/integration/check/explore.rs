//! The Explorer, end to end: its page, its status, and a path followed by its own labels.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::process::{Child, Stdio};
use std::time::Duration;

use isrlab_checker::{Describe, Limits};
use isrlab_models::replication::{CommitTracking, Constants, Replication, ReplicationProfile};
use serde_json::Value;

use crate::common::Lab;

/// A running `isrlab explore`, which ends when this is dropped.
struct Server {
    process: Child,
    address: SocketAddr,
    title: String,
    /// The line that says where the page opens.
    opening: String,
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

fn serve(line: &str) -> Server {
    let args: Vec<&str> = ["explore"]
        .into_iter()
        .chain(crate::common::split_words(line))
        .chain(["--port", "0"])
        .collect();
    let lab = Lab::new();
    let mut process = lab
        .command(&args)
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .expect("it starts");
    let mut lines = BufReader::new(process.stderr.as_mut().expect("piped")).lines();
    let note = lines
        .find_map(|line| line.ok().filter(|text| text.contains("http://")))
        .expect("a line with the address");
    let opening = lines.next().expect("another line").expect("text");
    let (title, rest) = note.split_once("http://").expect("an address");
    let address = rest
        .split('/')
        .next()
        .expect("a host")
        .parse()
        .expect("an address");
    Server {
        process,
        address,
        title: title.to_owned(),
        opening,
    }
}

/// Follows the counterexample to the model's first property, page by page.
fn follow<M: Describe>(model: &M, address: SocketAddr) {
    let report = isrlab_checker::check(model, &Limits::default(), &mut |_| ());
    let trace = report.properties[0]
        .counterexample
        .as_ref()
        .expect("violated");
    let starts = model.init_states();
    let start = starts
        .iter()
        .position(|state| model.variables(state) == trace.steps[0].state);
    let mut path = format!("/.states/{}", start.expect("an initial state"));
    for step in &trace.steps[1..] {
        let (_, views) = get(address, &path);
        let views: Value = serde_json::from_str(&views).expect("JSON");
        let taken = views
            .as_array()
            .expect("views")
            .iter()
            .find(|view| view["action"] == step.action.as_str());
        let taken = taken.unwrap_or_else(|| panic!("no \"{}\" at {path}", step.action));
        let shown = taken["state"].as_str().expect("a state");
        for variable in &step.state {
            assert!(
                shown.contains(&format!("{} = {}", variable.name, variable.value)),
                "{shown}"
            );
        }
        path = format!("{path}/{}", taken["actionIndex"]);
    }
}

fn get(address: SocketAddr, path: &str) -> (String, String) {
    // The address is known a step before the server listens on it.
    let mut tries = 0;
    let mut stream = loop {
        match TcpStream::connect(address) {
            Ok(stream) => break stream,
            Err(error) if tries == 100 => panic!("{address}: {error}"),
            Err(_) => std::thread::sleep(Duration::from_millis(20)),
        }
        tries += 1;
    };
    write!(stream, "GET {path} HTTP/1.0\r\nHost: localhost\r\n\r\n").expect("sent");
    let mut response = String::new();
    stream.read_to_string(&mut response).expect("text");
    let (head, body) = response.split_once("\r\n\r\n").expect("a head and a body");
    (
        head.lines().next().expect("a status line").to_owned(),
        body.to_owned(),
    )
}

#[test]
fn a_counterexample_can_be_followed_page_by_page() {
    let server = serve("replication --profile kip-101 --replicas 2 --log-size 2");
    let address = server.address;
    assert!(address.ip().is_loopback());
    let (status, page) = get(address, "/");
    assert!(status.contains("200") && page.contains("<html"), "{status}");
    let (_, status) = get(address, "/.status");
    let status: Value = serde_json::from_str(&status).expect("JSON");
    let properties = status["properties"].as_array().expect("properties");
    let named = |kind: &str| -> Vec<_> {
        properties
            .iter()
            .filter(|property| property[0] == kind)
            .map(|property| &property[1])
            .collect()
    };
    assert_eq!(named("Always"), ["weak-isr", "strong-isr", "no-divergence"]);

    let constants = Constants::new(2, 2, 2, 2);
    follow(
        &Replication::new(
            ReplicationProfile::Kip101,
            constants,
            CommitTracking::Omitted,
        )
        .expect("fits"),
        address,
    );
    let (status, _) = get(address, "/.states/77");
    assert!(status.contains("404"), "{status}");
}

#[test]
#[ignore = "slow: .ci/run"]
fn the_model_with_the_violation_is_opened_and_named() {
    let lab = Lab::new();
    lab.write(
        "rule.toml",
        "base = 'post-4485'\njoins = 'base && caught_up'",
    );
    lab.write(
        "fresh.toml",
        "[[invariant]]\nname = 'fresh'\npremise = 'in_isr'\ncondition = 'since_caught_up <= 10s'",
    );
    let [rule, fresh] =
        ["rule.toml", "fresh.toml"].map(|name| lab.path(name).display().to_string());
    for (options, property) in [
        (
            &*format!("isr --rule '{rule}' --invariants '{fresh}' --lag 2"),
            "fresh",
        ),
        // Its later searches are far too large for a test.
        (
            "isr --lag 20 --profile pre-4485 --start established",
            "stays-in-isr",
        ),
        ("cluster --search last-replica", "committed-is-kept"),
        ("isr --profile proposed-4485 --followers 1", "rejoins-isr"),
        ("isr --profile post-4485 --followers 1 --require g2", "g2"),
    ] {
        let server = serve(&format!("{options} --strict --timeout 1h"));
        let status: Value = serde_json::from_str(&get(server.address, "/.status").1).expect("JSON");
        let path = status["properties"][0][2]
            .as_str()
            .expect("a counterexample");
        assert!(
            get(server.address, "/app.js")
                .1
                .contains(&format!("'#/steps/{path}'"))
        );
        let (before, last) = path.rsplit_once('/').expect("a step");
        let steps: Value =
            serde_json::from_str(&get(server.address, &format!("/.states/{before}")).1)
                .expect("JSON");
        let state = steps[last.parse::<usize>().unwrap()]["state"]
            .as_str()
            .expect("a state");
        if options.starts_with("isr") {
            assert!(
                state.contains(&format!("property {property} = violated")),
                "{state}"
            );
        }
        assert_eq!(status["properties"][0][1], property);
        assert!(
            server
                .title
                .contains(status["model"].as_str().expect("a name"))
        );
    }
}

/// Requests that stateright's own server aborts on, waits for, or takes into memory.
#[test]
fn no_request_ends_it() {
    let server = serve("replication --profile kip-101 --replicas 2 --log-size 2");
    let address = server.address;
    get(address, "/.status");
    let send = |request: &[u8]| {
        let mut stream = TcpStream::connect(address).expect("it listens");
        stream
            .set_read_timeout(Some(Duration::from_secs(20)))
            .expect("a time");
        // It may close the connection before it has read all of this.
        let _ = stream.write_all(request);
        let mut response = Vec::new();
        let _ = stream.read_to_end(&mut response);
        String::from_utf8_lossy(&response)
            .lines()
            .next()
            .unwrap_or_default()
            .to_owned()
    };
    assert!(send(b"GET / HTTP/1.1\r\nContent-Length: 99999999999999\r\n\r\nx").contains("413"));
    assert!(
        send(b"POST /.none HTTP/1.1\r\nContent-Length: 99999999999999\r\n\r\nx").contains("413")
    );
    assert!(send(b"POST /.none HTTP/1.1\r\nHost: localhost\r\n\r\n").contains("404"));
    for request in ["GET /.status", "POST /.runtocompletion"] {
        for host in ["evil.example", "localhost.evil.example:80", ""] {
            let request = format!("{request} HTTP/1.1\r\nHost: {host}\r\n\r\n");
            assert!(send(request.as_bytes()).contains("403"), "{request}");
        }
    }
    assert!(send(b"\x16\x03\x01\r\n\r\n").contains("400"));
    send(&[b"GET / HTTP/1.1\r\nX: ", &vec![b'x'; 10_000_000][..]].concat());
    let (status, _) = get(address, "/.states/99999999999999999999/1/2/3");
    assert!(status.contains("404"), "{status}");
    let (status, _) = get(address, "/.states/0/999999/0");
    assert!(status.contains("404"), "{status}");
    // The server takes 64 connections. A terminal of macOS allows a process only 256 open files.
    let idle: Vec<_> = (0..100)
        .map_while(|_| TcpStream::connect(address).ok())
        .collect();
    drop(idle);
    let results = (0..200).any(|_| {
        std::thread::sleep(Duration::from_millis(50));
        send(b"GET /.status HTTP/1.1\r\nHost: localhost\r\n\r\n").contains("200")
    });
    assert!(results, "it has not recovered after 100 connections");
}

fn refused(line: &str) -> String {
    Lab::new()
        .run_line(&format!("isrlab explore {line}"))
        .code(2)
        .err
}

#[test]
fn errors_say_what_would_be_accepted() {
    let taken = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let port = taken.local_addr().expect("bound").port();
    let text = refused(&format!(
        "replication --profile kip-320 --replicas 2 --port {port}"
    ));
    assert!(
        text.contains("cannot listen on 127.0.0.1:") && text.contains("--port"),
        "{text}"
    );
    assert!(refused("isr --lag 0").contains("accepted are 1 to 50"));
    assert!(refused("isr --property g3").contains("g2-at-removal"));
    assert!(refused("kip-1").contains("unrecognized subcommand"));
    assert!(
        serve("timestamps --profile kafka-4.0 --records 1")
            .title
            .contains("kafka-4.0")
    );
}

#[test]
fn the_terminal_and_the_page_say_that_a_property_holds() {
    let server = serve("isr --profile post-4485 --followers 1 --property stays-in-isr");
    let (_, status) = get(server.address, "/.status");
    let status: Value = serde_json::from_str(&status).unwrap();
    assert_eq!(status["done"], true);
    assert_eq!(
        status["properties"][0],
        serde_json::json!(["Always", "stays-in-isr", null])
    );
    assert_eq!(
        server.opening,
        "stays-in-isr holds, so the page opens at the start."
    );
}
