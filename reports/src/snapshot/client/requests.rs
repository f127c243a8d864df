//! Every request that isrlab can send to a cluster. None of them changes it.
//!
//! The socket and the function that sends are private to this file.

use super::config::Security;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_protocol::messages::{
    ApiVersionsRequest, ApiVersionsResponse, DescribeConfigsRequest, ListOffsetsRequest, MetadataRequest,
    MetadataResponse, RequestHeader, ResponseHeader, SaslAuthenticateRequest, SaslHandshakeRequest,
    TopicName,
};
use kafka_protocol::protocol::{Decodable, Encodable, HeaderVersion, Request};
use std::collections::BTreeMap;
use std::io::{Error, ErrorKind, Read, Result, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::time::Duration;

/// The first bytes of TLS, HTTP and SSH read as a larger size.
const RESPONSE_BYTES_MAX: usize = 1 << 28;
const TOPIC: i8 = 2;
const BROKER: i8 = 4;
const LATEST_OFFSET: i64 = -1;

pub type Settings = BTreeMap<String, String>;

trait Stream: Read + Write {}
impl<T: Read + Write> Stream for T {}

pub struct Connection {
    stream: Box<dyn Stream>,
    sent: i32,
    versions: ApiVersionsResponse,
}

impl Connection {
    pub fn open((host, port): (&str, u16), security: &Security, timeout: Duration) -> Result<Connection> {
        let mut socket = Err(Error::other("the host has no address"));
        for address in (host, port).to_socket_addrs()? {
            socket = socket.or_else(|_| TcpStream::connect_timeout(&address, timeout));
        }
        let socket = socket?;
        socket.set_read_timeout(Some(timeout))?;
        socket.set_write_timeout(Some(timeout))?;
        let stream: Box<dyn Stream> = match &security.tls {
            Some(config) => {
                let name = host.to_owned().try_into().map_err(Error::other)?;
                let session = rustls::ClientConnection::new(config.clone(), name).map_err(Error::other)?;
                Box::new(rustls::StreamOwned::new(session, socket))
            }
            None => Box::new(socket),
        };
        let mut connection = Connection { stream, sent: 0, versions: ApiVersionsResponse::default() };
        connection.versions = connection.send_version(&ApiVersionsRequest::default(), 0)?;
        if let Some(login) = &security.login {
            connection.choose_mechanism(login.mechanism)?;
            login.run(|message| connection.authenticate(message))?;
        }
        Ok(connection)
    }

    fn choose_mechanism(&mut self, mechanism: &'static str) -> Result<()> {
        let response = self.send(&SaslHandshakeRequest::default().with_mechanism(mechanism.into()), 1)?;
        let offered: Vec<&str> = response.mechanisms.iter().map(|name| name.as_str()).collect();
        check(response.error_code).map_err(|_| match offered.join(", ").as_str() {
            "" => Error::other("the listener does not use SASL; check security.protocol"),
            offered => {
                Error::other(format!("sasl.mechanism is {mechanism}, and the listener accepts {offered}"))
            }
        })
    }

    fn authenticate(&mut self, message: String) -> Result<String> {
        let response = self.send(&SaslAuthenticateRequest::default().with_auth_bytes(message.into()), 0)?;
        check(response.error_code).map_err(|error| {
            Error::other(format!(
                "the login failed ({error}); check username and password in sasl.jaas.config"
            ))
        })?;
        Ok(String::from_utf8_lossy(&response.auth_bytes).into_owned())
    }

    /// Later versions of this response also have the feature levels.
    pub fn features(&mut self) -> Result<ApiVersionsResponse> {
        let request = ApiVersionsRequest::default().with_client_software_name("isrlab".into());
        self.send(&request.with_client_software_version(crate::VERSION.into()), 0)
    }

    /// Names no topic, because a broker may create a topic that is named.
    pub fn metadata(&mut self) -> Result<MetadataResponse> {
        self.send(&MetadataRequest::default().with_topics(None).with_allow_auto_topic_creation(false), 4)
    }

    pub fn broker_settings(&mut self, id: i32) -> Result<Result<Settings>> {
        let found = self.settings(BROKER, &[&id.to_string()], None)?;
        found.into_values().next().ok_or_else(not_kafka)
    }

    /// `min.insync.replicas` of those topics whose settings the user may read.
    pub fn min_insync_replicas(&mut self, topics: &[&str]) -> Result<BTreeMap<String, usize>> {
        const KEY: &str = "min.insync.replicas";
        let found = self.settings(TOPIC, topics, Some(KEY))?.into_iter();
        Ok(found
            .filter_map(|(topic, settings)| Some((topic, settings.ok()?.get(KEY)?.parse().ok()?)))
            .collect())
    }

    fn settings(
        &mut self,
        kind: i8,
        names: &[&str],
        key: Option<&'static str>,
    ) -> Result<BTreeMap<String, Result<Settings>>> {
        let resources = names.iter().map(|name| {
            DescribeConfigsResource::default()
                .with_resource_type(kind)
                .with_resource_name(name.to_string().into())
                .with_configuration_keys(key.map(|key| vec![key.into()]))
        });
        let response =
            self.send(&DescribeConfigsRequest::default().with_resources(resources.collect()), 1)?;
        let results = response.results.into_iter().map(|result| {
            let values = result
                .configs
                .into_iter()
                .filter_map(|one| Some((one.name.to_string(), one.value?.to_string())));
            (result.resource_name.to_string(), check(result.error_code).map(|()| values.collect()))
        });
        Ok(results.collect())
    }

    /// The high watermarks of those partitions that the broker still leads.
    pub fn offsets(&mut self, partitions: &BTreeMap<&str, Vec<i32>>) -> Result<BTreeMap<(String, i32), i64>> {
        let latest = |&number| {
            ListOffsetsPartition::default().with_partition_index(number).with_timestamp(LATEST_OFFSET)
        };
        let topics = partitions.iter().map(|(topic, numbers)| {
            ListOffsetsTopic::default()
                .with_name(TopicName(topic.to_string().into()))
                .with_partitions(numbers.iter().map(latest).collect())
        });
        let request =
            ListOffsetsRequest::default().with_replica_id((-1).into()).with_topics(topics.collect());
        let mut offsets = BTreeMap::new();
        for topic in self.send(&request, 1)?.topics {
            let known = topic.partitions.iter().filter(|partition| partition.error_code == 0);
            offsets.extend(known.map(|one| ((topic.name.to_string(), one.partition_index), one.offset)));
        }
        Ok(offsets)
    }

    /// Uses the newest version that both sides know, and at least `oldest`.
    fn send<R: Request>(&mut self, request: &R, oldest: i16) -> Result<R::Response> {
        let offered = self.versions.api_keys.iter().find(|api| api.api_key == R::KEY);
        match offered.map(|api| api.max_version.min(R::VERSIONS.max)) {
            Some(version) if version >= oldest => self.send_version(request, version),
            _ => Err(Error::other(
                "this is a controller, or a broker before Kafka 1.1; name a broker of Kafka 1.1 or later",
            )),
        }
    }

    fn send_version<R: Request>(&mut self, request: &R, version: i16) -> Result<R::Response> {
        self.sent += 1;
        let header = RequestHeader::default()
            .with_request_api_key(R::KEY)
            .with_request_api_version(version)
            .with_correlation_id(self.sent)
            .with_client_id(Some("isrlab-snapshot".into()));
        let mut frame = Vec::new();
        header.encode(&mut frame, R::header_version(version)).map_err(Error::other)?;
        request.encode(&mut frame, version).map_err(Error::other)?;
        let bytes = &mut &self.exchange(&frame).map_err(explain)?[..];
        match ResponseHeader::decode(bytes, R::Response::header_version(version)) {
            Ok(header) if header.correlation_id == self.sent => {
                R::Response::decode(bytes, version).map_err(|_| not_kafka())
            }
            _ => Err(not_kafka()),
        }
    }

    fn exchange(&mut self, request: &[u8]) -> Result<Vec<u8>> {
        self.stream.write_all(&[&(request.len() as u32).to_be_bytes(), request].concat())?;
        self.stream.flush()?;
        let mut size = [0; 4];
        self.stream.read_exact(&mut size)?;
        let size = u32::from_be_bytes(size) as usize;
        if size > RESPONSE_BYTES_MAX {
            return Err(not_kafka());
        }
        let mut response = vec![0; size];
        self.stream.read_exact(&mut response)?;
        Ok(response)
    }
}

pub fn check(code: i16) -> Result<()> {
    ResponseError::try_from_code(code).map_or(Ok(()), |error| Err(Error::other(error)))
}

fn not_kafka() -> Error {
    Error::other(
        "the answer is not in Kafka's protocol; check the port, and security.protocol in --command-config",
    )
}

fn explain(error: Error) -> Error {
    if let Some(of_tls) = error.get_ref().and_then(|inner| inner.downcast_ref()) {
        return Error::other(super::tls::explain(of_tls));
    }
    match error.kind() {
        ErrorKind::WouldBlock | ErrorKind::TimedOut => {
            Error::other("no answer in time; --timeout waits longer")
        }
        ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset | ErrorKind::BrokenPipe => Error::other(
            "it closed the connection; check security.protocol and the keystore in --command-config",
        ),
        _ => error,
    }
}
