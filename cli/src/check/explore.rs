//! `isrlab explore`: serves stateright's Explorer.
//!
//! stateright's server trusts every `Content-Length` and has no timeouts. So it runs behind a proxy that forwards only
//! the method and the path of a request.

use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::time::{Duration, Instant};

use isrlab_models::http::{self, Request};
use isrlab_reports::ReportError;
use stateright::Model;

use super::args::ExploreArgs;

/// The longest wait for stateright's server to start listening.
const START_TIMEOUT: Duration = Duration::from_secs(10);

/// Serves the first model that the arguments describe, until the process ends.
pub fn serve(args: &ExploreArgs) -> Result<(), ReportError> {
    let spaces = args.check.state_spaces(&args.values).map_err(|error| ReportError::refused(error.to_string()))?;
    let checker = &spaces.first().ok_or_else(|| ReportError::refused("these options describe no model"))?.checker;
    let listen = |port| {
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        TcpListener::bind(address).and_then(|listener| Ok((listener.local_addr()?, listener))).map_err(|error| {
            ReportError::refused(format!("cannot listen on {address}: {error}; give a free port with --port, 1 to 65535"))
        })
    };
    let (address, listener) = listen(args.options.port)?;
    // stateright binds its port itself, so only find a free one.
    let (server, _) = listen(0)?;
    std::thread::spawn(move || http::serve(&listener, 0, move |request| forward(request, server)));
    crate::output::note(&format!("exploring {} at http://{address}/ (stop with Ctrl-C)", checker.title));
    checker.explorer_model().checker().serve(server);
    Ok(())
}

/// Buffers the whole response, so that a slow client does not block the server.
fn forward(request: &Request, server: SocketAddr) -> io::Result<Vec<u8>> {
    let end = Instant::now() + START_TIMEOUT;
    let mut stream = loop {
        match TcpStream::connect(server) {
            Err(_) if Instant::now() < end => std::thread::sleep(Duration::from_millis(20)),
            stream => break stream?,
        }
    };
    let Request { method, path, .. } = request;
    write!(stream, "{method} {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")?;
    let mut response = Vec::new();
    stream.read_to_end(&mut response)?;
    Ok(response)
}
