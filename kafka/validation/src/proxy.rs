//! A proxy in front of a broker or controller. It delays messages, and never changes or reorders them.
//!
//! A node advertises the port of its proxy, so clients and other nodes connect there. The proxy splits each connection
//! into Kafka's messages, and calls the [`DelayHook`] before it passes one on. It parses a request only to find its
//! sender.

use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, mpsc};
use std::thread::spawn;
use std::time::Instant;

/// The API key of `Fetch`.
const FETCH: i16 = 1;

// The byte positions of the fields of a request, counted from the start of its length prefix.
const API_KEY_AT: usize = 4;
const CLIENT_ID_LENGTH_AT: usize = 12;
const CLIENT_ID_AT: usize = 14;

/// The way in which a message travels on its connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ProxyDirection {
    Request,
    Response,
}

/// Describes a request or response that passes through a proxy.
#[derive(Clone, Debug)]
pub struct ProxiedMessage {
    /// The `client.id` of the connection's latest request.
    pub client: String,
    /// The id of the node behind the proxy.
    pub server: i32,
    pub(crate) direction: ProxyDirection,
    /// When the proxy received the message from its sender.
    pub sent: Instant,
}

impl ProxiedMessage {
    /// Returns the broker whose replica fetcher opened the connection.
    pub(crate) fn follower(&self) -> Option<i32> {
        let rest = self.client.strip_prefix("broker-")?;
        let (broker, _) = rest.split_once("-fetcher-")?;
        broker.parse().ok()
    }

    /// Returns the broker that opened this connection to the controller.
    pub(crate) fn controller_client(&self) -> Option<i32> {
        self.client.trim_start_matches("raft-client-").parse().ok()
    }
}

/// A callback that delays a message. The proxy forwards the message when the call returns.
pub(crate) type DelayHook = Arc<dyn Fn(&ProxiedMessage) + Send + Sync>;

/// A thread that accepts connections on a local port, until this is dropped.
pub(crate) struct Proxy {
    pub port: u16,
    is_stopped: Arc<AtomicBool>,
}

impl Proxy {
    /// Listens on a free port, and forwards each connection to the node `server` at `server_port`.
    pub(crate) fn start(server: i32, server_port: u16, gate: DelayHook) -> io::Result<Proxy> {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let proxy = Proxy {
            port: listener.local_addr()?.port(),
            is_stopped: Arc::default(),
        };

        let is_stopped = proxy.is_stopped.clone();
        spawn(move || {
            for client in listener.incoming().flatten() {
                if is_stopped.load(Ordering::Relaxed) {
                    break;
                }
                // If the node is down, the client's connection is closed.
                let Ok(node) = TcpStream::connect(("127.0.0.1", server_port)) else {
                    continue;
                };

                let client = Arc::new(client);
                let node = Arc::new(node);
                let client_id = ClientId::default();
                let relay = |from, to, direction| {
                    forward(from, to, server, direction, client_id.clone(), gate.clone());
                };
                relay(client.clone(), node.clone(), ProxyDirection::Request);
                relay(node, client, ProxyDirection::Response);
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

/// Passes on the messages of one direction of a connection.
///
/// Reads in one thread and writes in another, so that the delays of messages overlap as on a real link.
fn forward(
    from: Arc<TcpStream>,
    to: Arc<TcpStream>,
    server: i32,
    direction: ProxyDirection,
    client_id: ClientId,
    gate: DelayHook,
) {
    let (sender, in_flight) = mpsc::channel();
    spawn(move || {
        while let Ok(frame) = read_frame(&from) {
            let mut client_id = client_id.lock().expect("no thread panics with the lock");
            // A response has no client id, so it gets that of the latest request.
            if direction == ProxyDirection::Request {
                *client_id = parse_client_id(&frame).unwrap_or_default();
            }
            let message = ProxiedMessage {
                client: client_id.clone(),
                server,
                direction,
                sent: Instant::now(),
            };
            let _ = sender.send((message, frame));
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

/// Returns the client id in the header of a request.
fn parse_client_id(frame: &[u8]) -> Option<String> {
    let read_i16 = |at: usize| Some(i16::from_be_bytes(*frame.get(at..)?.first_chunk()?));
    let header_end = CLIENT_ID_AT + usize::try_from(read_i16(CLIENT_ID_LENGTH_AT)?).ok()?;
    let client = frame.get(CLIENT_ID_AT..header_end)?;

    // The client id of an old fetcher lacks its broker id. The first field of the fetch has it.
    if client.starts_with(b"ReplicaFetcherThread") && read_i16(API_KEY_AT)? == FETCH {
        let broker = i32::from_be_bytes(*frame[header_end..].first_chunk()?);
        return Some(format!("broker-{broker}-fetcher-0"));
    }
    Some(String::from_utf8_lossy(client).into_owned())
}
