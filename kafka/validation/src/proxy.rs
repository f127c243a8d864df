//! A proxy in front of a broker or controller. It delays messages, and never changes or reorders them.

use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, mpsc};
use std::thread::spawn;
use std::time::Instant;

/// The API key of `Fetch`.
const FETCH: i16 = 1;

/// Describes a request or response that passes through a proxy.
#[derive(Clone, Debug)]
pub struct Message {
    /// The `client.id` of the connection's latest request.
    pub client: String,
    /// The id of the node behind the proxy.
    pub server: i32,
    pub is_response: bool,
    /// When the proxy received the message from its sender.
    pub sent: Instant,
}

impl Message {
    /// Returns the broker whose replica fetcher opened the connection.
    pub(crate) fn follower(&self) -> Option<i32> {
        self.client
            .strip_prefix("broker-")?
            .split_once("-fetcher-")?
            .0
            .parse()
            .ok()
    }

    /// Returns the broker that opened this connection to the controller.
    pub(crate) fn controller_client(&self) -> Option<i32> {
        self.client.trim_start_matches("raft-client-").parse().ok()
    }
}

/// A callback that delays a message. The proxy forwards the message when the call returns.
pub(crate) type Gate = Arc<dyn Fn(&Message) + Send + Sync>;

pub(crate) struct Proxy {
    pub port: u16,
    is_stopped: Arc<AtomicBool>,
}

impl Proxy {
    pub(crate) fn start(server: i32, server_port: u16, gate: Gate) -> io::Result<Proxy> {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let proxy = Proxy {
            port: listener.local_addr()?.port(),
            is_stopped: Arc::default(),
        };
        let is_stopped = proxy.is_stopped.clone();
        spawn(move || {
            for client in listener
                .incoming()
                .flatten()
                .take_while(|_| !is_stopped.load(Ordering::Relaxed))
            {
                let Ok(node) = TcpStream::connect(("127.0.0.1", server_port)) else {
                    continue;
                };
                let client = Arc::new(client);
                let node = Arc::new(node);
                let client_id = ClientId::default();
                for (from, to, is_response) in [(&client, &node, false), (&node, &client, true)] {
                    let (from, to) = (from.clone(), to.clone());
                    forward(
                        from,
                        to,
                        server,
                        is_response,
                        client_id.clone(),
                        gate.clone(),
                    );
                }
            }
        });
        Ok(proxy)
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.is_stopped.store(true, Ordering::Relaxed);
        // Wakes the listener.
        let _ = TcpStream::connect(("127.0.0.1", self.port));
    }
}

/// The client id of a connection's latest request.
type ClientId = Arc<Mutex<String>>;

/// Reads in one thread and writes in another, so that the delays of messages overlap as on a real link.
fn forward(
    from: Arc<TcpStream>,
    to: Arc<TcpStream>,
    server: i32,
    is_response: bool,
    client_id: ClientId,
    gate: Gate,
) {
    let (sender, in_flight) = mpsc::channel();
    spawn(move || {
        while let Ok(frame) = read_frame(&from) {
            let mut client_id = client_id.lock().expect("no thread panics with the lock");
            if !is_response {
                *client_id = parse_client_id(&frame).unwrap_or_default();
            }
            let _ = sender.send((
                Message {
                    client: client_id.clone(),
                    server,
                    is_response,
                    sent: Instant::now(),
                },
                frame,
            ));
        }
    });
    spawn(move || {
        let _ = to.set_nodelay(true);
        let _ = in_flight.iter().try_for_each(|(message, frame)| {
            gate(&message);
            (&*to).write_all(&frame)
        });
        to.shutdown(Shutdown::Both)
    });
}

/// Reads one Kafka message, and returns it with its 4-byte big-endian length prefix.
fn read_frame(mut stream: &TcpStream) -> io::Result<Vec<u8>> {
    let mut length = [0; 4];
    stream.read_exact(&mut length)?;
    let mut frame = length.to_vec();
    stream
        .take(u32::from_be_bytes(length).into())
        .read_to_end(&mut frame)?;
    Ok(frame)
}

/// Returns the client id of a request. Its length is at byte 12, and the API key is at byte 4.
fn parse_client_id(frame: &[u8]) -> Option<String> {
    let read_i16 = |at: usize| Some(i16::from_be_bytes(*frame.get(at..)?.first_chunk()?));
    let client = frame.get(14..14 + usize::try_from(read_i16(12)?).ok()?)?;
    // The client id of an old fetcher lacks its broker id. The first field of the fetch has it.
    if client.starts_with(b"ReplicaFetcherThread") && read_i16(4)? == FETCH {
        let broker = i32::from_be_bytes(*frame[14 + client.len()..].first_chunk()?);
        return Some(format!("broker-{broker}-fetcher-0"));
    }
    Some(String::from_utf8_lossy(client).into_owned())
}
