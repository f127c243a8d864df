//! A small HTTP server for the pages of this machine. A request has little time and room, whatever its
//! headers say.

use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::Arc;
use std::time::{Duration, Instant};

const CONNECTIONS_MAX: usize = 64;
const HEAD_BYTES_MAX: usize = 16 * 1024;
/// For a client to send its request, and to take the answer.
const PATIENCE: Duration = Duration::from_secs(5);

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    pub method: String,
    pub path: String,
    /// The header `Host`.
    pub host: String,
    pub body: Vec<u8>,
}

/// An answer with a body.
pub fn response(status: &str, kind: &str, body: &[u8]) -> Vec<u8> {
    let head = format!(
        "HTTP/1.1 {status}\r\nConnection: close\r\nContent-Type: {kind}\r\nContent-Length: {}\r\n\r\n",
        body.len()
    );
    [head.as_bytes(), body].concat()
}

/// Results requests until the process ends. A body may have `body_max` bytes; with 0 none is read.
pub fn serve(
    listener: &TcpListener,
    body_max: usize,
    answer: impl Fn(&Request) -> io::Result<Vec<u8>> + Send + Sync + 'static,
) {
    let answer = Arc::new(answer);
    for client in listener.incoming() {
        let Ok(client) = client else {
            // No file descriptor may be left.
            std::thread::sleep(Duration::from_millis(10));
            continue;
        };
        if Arc::strong_count(&answer) <= CONNECTIONS_MAX {
            let answer = answer.clone();
            let _ = std::thread::Builder::new().spawn(move || reply(client, body_max, &*answer));
        }
    }
}

fn reply(
    mut client: TcpStream,
    body_max: usize,
    answer: &dyn Fn(&Request) -> io::Result<Vec<u8>>,
) -> io::Result<()> {
    client.set_write_timeout(Some(PATIENCE))?;
    let answer = match request(&mut client, body_max)? {
        Ok(request) => answer(&request)?,
        Err(status) => response(status, "text/plain", b""),
    };
    client.write_all(&answer)?;
    client.shutdown(Shutdown::Write)
}

/// The request, or the status that refuses it.
fn request(client: &mut TcpStream, body_max: usize) -> io::Result<Result<Request, &'static str>> {
    let end = Instant::now() + PATIENCE;
    let mut bytes = Vec::new();
    let head = loop {
        if let Some(found) = bytes.windows(4).position(|bytes| bytes == b"\r\n\r\n") {
            break found;
        } else if bytes.len() >= HEAD_BYTES_MAX {
            return Ok(Err("431 Request Header Fields Too Large"));
        } else if let Some(status) = read_more(client, end, &mut bytes)? {
            return Ok(Err(status));
        }
    };
    let Some((request, length)) = parsed(&bytes[..head]) else { return Ok(Err("400 Bad Request")) };
    if length > body_max && body_max > 0 {
        return Ok(Err("413 Content Too Large"));
    }
    let length = length.min(body_max);
    let mut body = bytes.split_off(head + 4);
    while body.len() < length {
        if let Some(status) = read_more(client, end, &mut body)? {
            return Ok(Err(status));
        }
    }
    body.truncate(length);
    Ok(Ok(Request { body, ..request }))
}

/// Reads what there is; or gives the status that refuses the request.
fn read_more(client: &mut TcpStream, end: Instant, into: &mut Vec<u8>) -> io::Result<Option<&'static str>> {
    let left = end.saturating_duration_since(Instant::now());
    if left.is_zero() {
        return Ok(Some("408 Request Timeout"));
    }
    client.set_read_timeout(Some(left))?;
    let mut bytes = [0; 4096];
    match client.read(&mut bytes) {
        Ok(0) => return Ok(Some("400 Bad Request")),
        Ok(read) => into.extend_from_slice(&bytes[..read]),
        Err(error) if matches!(error.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::TimedOut) => {}
        Err(error) => return Err(error),
    }
    Ok(None)
}

/// The request without its body, and how long that is.
fn parsed(head: &[u8]) -> Option<(Request, usize)> {
    let head = std::str::from_utf8(head).ok()?;
    let mut lines = head.split("\r\n");
    let [method @ ("GET" | "POST"), path, _] = lines.next()?.split(' ').collect::<Vec<&str>>()[..] else {
        return None;
    };
    if !path.starts_with('/') || !path.bytes().all(|c| c.is_ascii_graphic()) {
        return None;
    }
    let fields: Vec<(&str, &str)> = lines.filter_map(|line| line.split_once(':')).collect();
    let field = |name: &str| {
        let found = fields.iter().find(|field| field.0.eq_ignore_ascii_case(name));
        found.map(|field| field.1.trim())
    };
    let length = field("content-length").map_or(Ok(0), str::parse).ok()?;
    let host = field("host").unwrap_or_default().to_owned();
    Some((Request { method: method.to_owned(), path: path.to_owned(), host, body: Vec::new() }, length))
}
