//! An HTTP/1.1 server for local pages, built on hyper.
//!
//! It limits the number of connections, and the size and the duration of each request.
//! It refuses requests for other hosts, which a web site could send by DNS rebinding.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener};
use std::sync::Arc;
use std::time::Duration;

use http_body_util::{BodyExt, Full, LengthLimitError, Limited};
use hyper::Method;
pub(crate) use hyper::StatusCode;
use hyper::body::{Bytes, Incoming};
use hyper::header::{CONTENT_TYPE, HOST};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::task::{JoinError, spawn_blocking};
use tokio::time::{sleep, timeout};

/// Limits the open connections, each of which can occupy a thread. Further ones are closed immediately.
const CONNECTIONS_MAX: usize = 64;
/// Limits the memory for the headers of one request. A browser sends the cookies of all local servers, whatever their
/// port, and keeps up to 180 cookies of 4 kB for a host.
const HEADER_BYTES_MAX: usize = 1024 * 1024;
/// Time limit for receiving the headers, and again for the body.
const READ_TIMEOUT: Duration = Duration::from_secs(5);
/// Time limit for sending the response.
const WRITE_TIMEOUT: Duration = Duration::from_secs(30);
/// Time limit for the client to close its side of the connection, after the response.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);
/// The pause after a failure to accept a connection, which keeps the loop from spinning.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(10);

/// A complete `GET` or `POST` request for this machine.
pub(crate) struct HttpRequest {
    pub method: String,
    /// The path of the URL, without the query string.
    pub path: String,
    pub body: Bytes,
}

pub(crate) type HttpResponse = hyper::Response<Full<Bytes>>;

/// Builds a response. Panics if `content_type` is not a valid header value.
pub(crate) fn response(
    status: StatusCode,
    content_type: &str,
    body: impl Into<Bytes>,
) -> HttpResponse {
    let builder = hyper::Response::builder()
        .status(status)
        .header(CONTENT_TYPE, content_type);
    builder
        .body(Full::new(body.into()))
        .expect("a valid content type")
}

/// A port on the loopback addresses. Browsers try both IPv4 and IPv6 for `localhost`.
pub(crate) struct Loopback {
    /// The IPv4 address, with the port.
    pub address: SocketAddr,
    listeners: Vec<TcpListener>,
}

impl Loopback {
    /// Listens on `port`, or on a free one if it is 0.
    pub(crate) fn bind(port: u16) -> io::Result<Self> {
        let ipv4 = TcpListener::bind((Ipv4Addr::LOCALHOST, port))?;
        let address = ipv4.local_addr()?;
        let mut listeners = vec![ipv4];
        // Many containers have no IPv6.
        listeners.extend(TcpListener::bind((Ipv6Addr::LOCALHOST, address.port())));
        Ok(Loopback { address, listeners })
    }
}

/// Serves one request per connection until the process ends. `handler` may block.
///
/// A request whose body exceeds `body_bytes_max` gets status 413 and does not reach `handler`.
///
/// # Errors
///
/// Fails if the event loop cannot be started.
pub(crate) fn serve(
    loopback: Loopback,
    body_bytes_max: usize,
    handler: impl Fn(HttpRequest) -> HttpResponse + Send + Sync + 'static,
) -> io::Result<()> {
    let handler = Arc::new(handler);
    let connections = Arc::new(Semaphore::new(CONNECTIONS_MAX));

    let mut server = http1::Builder::new();
    server
        .timer(TokioTimer::new())
        .header_read_timeout(READ_TIMEOUT);
    server.max_buf_size(HEADER_BYTES_MAX).keep_alive(false);
    // A client that disconnects must count as a connection until its handler has returned.
    server.half_close(true);

    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .max_blocking_threads(CONNECTIONS_MAX)
        .build()?;

    runtime.block_on(async {
        let (accepted, mut streams) = mpsc::channel(1);
        for listener in loopback.listeners {
            listener.set_nonblocking(true)?;
            let listener = tokio::net::TcpListener::from_std(listener)?;
            tokio::spawn(accept(listener, accepted.clone()));
        }

        while let Some(stream) = streams.recv().await {
            if let Ok(permit) = connections.clone().try_acquire_owned() {
                spawn_connection(&server, stream, permit, body_bytes_max, handler.clone());
            }
        }
        Ok(())
    })
}

/// Passes on each new connection.
async fn accept(listener: tokio::net::TcpListener, accepted: mpsc::Sender<TcpStream>) {
    loop {
        match listener.accept().await {
            Ok((stream, _)) => drop(accepted.send(stream).await),
            // The process may be out of file descriptors.
            Err(_) => sleep(ACCEPT_BACKOFF).await,
        }
    }
}

/// Serves one connection in the background, and holds its `permit` until it ends.
fn spawn_connection(
    server: &http1::Builder,
    mut stream: TcpStream,
    permit: OwnedSemaphorePermit,
    body_bytes_max: usize,
    handler: Arc<impl Fn(HttpRequest) -> HttpResponse + Send + Sync + 'static>,
) {
    let (response_ready, mut on_response) = mpsc::channel(1);
    let service = service_fn(move |request| {
        let response = respond(request, body_bytes_max, handler.clone());
        let response_ready = response_ready.clone();
        async move {
            let response = response.await;
            let _ = response_ready.try_send(());
            response
        }
    });
    let server = server.clone();
    let mut connection = tokio::spawn(async move {
        // An error only affects this client.
        let _ = server
            .serve_connection(TokioIo::new(&mut stream), service)
            .await;
        let _ = timeout(CLOSE_TIMEOUT, close_in_order(stream)).await;
    });

    // The handler may take any time, so the limit for writing starts only when the response is ready.
    tokio::spawn(async move {
        // This also returns if the connection ends without a request.
        on_response.recv().await;
        let _ = timeout(WRITE_TIMEOUT, &mut connection).await;
        connection.abort();
        drop(permit);
    });
}

/// Ends the response, and discards the rest of the request. Closing with unread input would reset the connection,
/// and Windows then drops a response that the client has not read yet.
async fn close_in_order(mut stream: TcpStream) -> io::Result<()> {
    stream.shutdown().await?;
    tokio::io::copy(&mut stream, &mut tokio::io::sink()).await?;
    Ok(())
}

/// Validates a request and reads its body. Then calls `handler` on a thread that may block.
async fn respond(
    request: hyper::Request<Incoming>,
    body_bytes_max: usize,
    handler: Arc<impl Fn(HttpRequest) -> HttpResponse + Send + Sync + 'static>,
) -> Result<HttpResponse, JoinError> {
    let refuse = |status| Ok(response(status, "text/plain", ""));

    let (head, body) = request.into_parts();
    let path = head.uri.path();
    let is_known_method = [Method::GET, Method::POST].contains(&head.method);
    let is_plain_path = path.starts_with('/') && path.is_ascii();
    if !is_known_method || !is_plain_path {
        return refuse(StatusCode::BAD_REQUEST);
    }

    let body = match timeout(READ_TIMEOUT, Limited::new(body, body_bytes_max).collect()).await {
        Ok(Ok(body)) => body,
        Ok(Err(error)) if error.is::<LengthLimitError>() => {
            return refuse(StatusCode::PAYLOAD_TOO_LARGE);
        }
        Ok(Err(_)) => return refuse(StatusCode::BAD_REQUEST),
        Err(_) => return refuse(StatusCode::REQUEST_TIMEOUT),
    };

    let host = head.headers.get(HOST).and_then(|host| host.to_str().ok());
    if !host.is_some_and(is_local) {
        let help = "Use the URL that isrlab printed.\n";
        return Ok(response(StatusCode::FORBIDDEN, "text/plain", help));
    }

    let request = HttpRequest {
        method: head.method.to_string(),
        path: path.to_owned(),
        body: body.to_bytes(),
    };
    spawn_blocking(move || handler(request)).await
}

/// Whether a `Host` header names this machine. A tunnel may change the port.
fn is_local(host: &str) -> bool {
    let name = match host.rsplit_once(':') {
        Some((name, port)) if port.parse::<u16>().is_ok() => name,
        _ => host,
    };
    let names = ["127.0.0.1", "[::1]", "localhost", "localhost."];
    names.iter().any(|local| name.eq_ignore_ascii_case(local))
}
