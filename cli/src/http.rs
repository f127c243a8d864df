//! An HTTP/1.1 server for local pages, built on hyper.
//!
//! It limits the number of connections, and the size and the duration of each request.
//! It refuses requests for other hosts, which a web site could send by DNS rebinding.

use std::io;
use std::net::TcpListener;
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
use tokio::sync::{Semaphore, mpsc};
use tokio::task::{JoinError, spawn_blocking};
use tokio::time::{sleep, timeout};

const CONNECTIONS_MAX: usize = 64;
const HEADER_BYTES_MAX: usize = 16 * 1024;
/// Time limit for receiving the headers, and again for the body.
const READ_TIMEOUT: Duration = Duration::from_secs(5);
/// Time limit for sending the response.
const WRITE_TIMEOUT: Duration = Duration::from_secs(30);

pub(crate) struct Request {
    pub method: String,
    /// Without the query string.
    pub path: String,
    pub body: Bytes,
}

pub(crate) type Response = hyper::Response<Full<Bytes>>;

/// Builds a response. Panics if `content_type` is not a valid header value.
pub(crate) fn response(status: StatusCode, content_type: &str, body: impl Into<Bytes>) -> Response {
    let builder = hyper::Response::builder()
        .status(status)
        .header(CONTENT_TYPE, content_type);
    builder
        .body(Full::new(body.into()))
        .expect("a valid content type")
}

/// Serves one request per connection until the process ends. `handler` may block.
///
/// A request whose body exceeds `body_bytes_max` gets status 413 and does not reach `handler`.
///
/// # Errors
///
/// Fails if the event loop cannot be started.
pub(crate) fn serve(
    listener: TcpListener,
    body_bytes_max: usize,
    handler: impl Fn(Request) -> Response + Send + Sync + 'static,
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
    listener.set_nonblocking(true)?;
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    runtime
        .enable_all()
        .max_blocking_threads(CONNECTIONS_MAX)
        .build()?
        .block_on(async {
            let listener = tokio::net::TcpListener::from_std(listener)?;
            loop {
                let Ok((stream, _)) = listener.accept().await else {
                    // The process may be out of file descriptors.
                    sleep(Duration::from_millis(10)).await;
                    continue;
                };
                let Ok(permit) = connections.clone().try_acquire_owned() else {
                    continue;
                };
                let handler = handler.clone();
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
                let mut connection =
                    tokio::spawn(server.serve_connection(TokioIo::new(stream), service));
                tokio::spawn(async move {
                    // This also returns if the connection ends without a request.
                    on_response.recv().await;
                    // An error only affects this client.
                    let _ = timeout(WRITE_TIMEOUT, &mut connection).await;
                    connection.abort();
                    drop(permit);
                });
            }
        })
}

async fn respond(
    request: hyper::Request<Incoming>,
    body_bytes_max: usize,
    handler: Arc<impl Fn(Request) -> Response + Send + Sync + 'static>,
) -> Result<Response, JoinError> {
    let (head, body) = request.into_parts();
    let path = head.uri.path();
    if ![Method::GET, Method::POST].contains(&head.method)
        || !path.starts_with('/')
        || !path.is_ascii()
    {
        return Ok(response(StatusCode::BAD_REQUEST, "text/plain", ""));
    }
    let host = head.headers.get(HOST).and_then(|host| host.to_str().ok());
    let status = match timeout(READ_TIMEOUT, Limited::new(body, body_bytes_max).collect()).await {
        Ok(Ok(_)) if !host.is_some_and(is_local) => {
            let help = "Use the URL that isrlab printed.\n";
            return Ok(response(StatusCode::FORBIDDEN, "text/plain", help));
        }
        Ok(Ok(body)) => {
            let request = Request {
                method: head.method.to_string(),
                path: path.to_owned(),
                body: body.to_bytes(),
            };
            return spawn_blocking(move || handler(request)).await;
        }
        Ok(Err(error)) if error.is::<LengthLimitError>() => StatusCode::PAYLOAD_TOO_LARGE,
        Ok(Err(_)) => StatusCode::BAD_REQUEST,
        Err(_) => StatusCode::REQUEST_TIMEOUT,
    };
    Ok(response(status, "text/plain", ""))
}

/// Whether a `Host` header names this machine. A tunnel may change the port.
fn is_local(host: &str) -> bool {
    let name = host.split_once(':').map_or(host, |(name, _)| name);
    ["127.0.0.1", "localhost"].contains(&name)
}
