//! The playground's server and export. The tests of its page are in `cli/tests/browser`.

use crate::common::*;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::process::{Child, Stdio};

struct Server(Child, String);

impl Server {
    fn start(lab: &Lab) -> Self {
        let mut command = lab.command(&["play", "--port", "0"]);
        let mut child = command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().expect("it starts");
        let mut line = String::new();
        BufReader::new(child.stdout.take().unwrap()).read_line(&mut line).unwrap();
        let url = line.split_whitespace().last().expect("an address").to_owned();
        Server(child, url)
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[test]
fn only_who_knows_the_address_gets_an_answer() {
    let lab = Lab::new();
    let server = Server::start(&lab);
    let (host, path) = server.1.trim_start_matches("http://").split_once('/').unwrap();
    let status = |path: &str, host_sent: &str| {
        let mut stream = TcpStream::connect(host).unwrap();
        write!(stream, "GET /{path} HTTP/1.1\r\nHost: {host_sent}\r\n\r\n").unwrap();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).unwrap();
        answer.split(' ').nth(1).unwrap().to_owned()
    };
    assert_eq!(status(path, host), "200");
    assert_eq!(status("", host), "404");
    assert_eq!(status(path, "example.org"), "404");
}

#[test]
fn a_missing_module_is_explained() {
    let lab = Lab::new();
    let got = lab.run(&["play", "--export", "site", "--module", "none.wasm"]).code(2);
    assert!(got.err.contains("cargo build -p isrlab-play --target wasm32-unknown-unknown"), "{}", got.err);
    assert!(!lab.path("site").exists());
}
