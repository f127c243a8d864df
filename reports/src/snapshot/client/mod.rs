//! Reads a snapshot from the brokers.

mod config;
mod requests;
mod sasl;
mod store;
mod tls;
mod version;

use super::{Broker, Partition, Snapshot, Source, State};
use crate::ReportError;
use config::Security;
use kafka_protocol::messages::metadata_response::MetadataResponseBroker;
use kafka_protocol::messages::{ApiVersionsResponse, BrokerId, MetadataResponse};
use requests::{Connection, Settings};
use std::collections::BTreeMap;
use std::io;
use std::time::{Duration, Instant};

/// The load is the growth of the offsets in this time.
const LOAD_TIME: Duration = Duration::from_secs(2);
const ELR: &str = "eligible.leader.replicas.version";

/// What a broker says about itself and about the partitions that it leads.
struct Reply {
    settings: io::Result<Settings>,
    min_insync_replicas: BTreeMap<String, usize>,
    rates: BTreeMap<(String, i32), f64>,
}

impl Snapshot {
    /// # Errors
    /// If the source is not valid, or if none of its servers answers.
    pub fn read(source: &Source<'_>) -> Result<Snapshot, ReportError> {
        let servers = source.servers.iter().map(|server| address(server)).collect::<Result<Vec<_>, _>>()?;
        let security = source.command_config.map(Security::read).transpose()?.unwrap_or_default();
        let mut problems = Vec::new();
        for (server, name) in servers.into_iter().zip(source.servers) {
            match Snapshot::read_from(server, source, &security) {
                Ok(snapshot) => return Ok(snapshot),
                Err(error) => problems.push(format!("{name}: {error}")),
            }
        }
        Err(ReportError::io("read", "the cluster".as_ref(), io::Error::other(problems.join("\n  "))))
    }

    fn read_from(server: (&str, u16), source: &Source<'_>, security: &Security) -> io::Result<Snapshot> {
        let mut connection = Connection::open(server, security, source.timeout)?;
        let metadata = connection.metadata()?;
        let features = connection.features()?;
        let first = &Snapshot::of(&metadata)?;
        let replies: BTreeMap<i32, io::Result<Reply>> = std::thread::scope(|scope| {
            let threads: Vec<_> = (metadata.brokers.iter())
                .map(|broker| scope.spawn(move || (broker.node_id.0, first.ask(broker, source, security))))
                .collect();
            threads.into_iter().map(|thread| thread.join().expect("asking a broker does not panic")).collect()
        });
        // ISRs may have changed while the brokers were asked.
        let mut snapshot = Snapshot::of(&connection.metadata()?)?;
        let topics: Vec<&str> = snapshot.topics().map(|topic| topic[0].topic.as_str()).collect();
        let least = connection.min_insync_replicas(&topics)?;
        for partition in &mut snapshot.partitions {
            // Brokers can have different defaults. The leader's counts.
            let leader = partition.leader.and_then(|id| replies.get(&id)?.as_ref().ok());
            let own = leader.and_then(|reply| reply.min_insync_replicas.get(&partition.topic));
            partition.min_insync_replicas = own.or(least.get(&partition.topic)).copied();
            partition.records_per_second = leader
                .and_then(|reply| reply.rates.get(&(partition.topic.clone(), partition.number)).copied());
        }
        snapshot.add_replies(replies, &features);
        Ok(snapshot)
    }

    fn of(metadata: &MetadataResponse) -> io::Result<Snapshot> {
        let mut snapshot = Snapshot::default();
        let ids = |ids: &[BrokerId]| -> Vec<i32> { ids.iter().map(|id| id.0).collect() };
        requests::check(metadata.error_code)?;
        for topic in &metadata.topics {
            let name = topic.name.as_ref().map_or("", |name| name.as_str());
            requests::check(topic.error_code)
                .map_err(|error| io::Error::other(format!("topic {name}: {error}; try again")))?;
            snapshot.partitions.extend(topic.partitions.iter().map(|partition| Partition {
                topic: name.to_owned(),
                number: partition.partition_index,
                leader: Some(partition.leader_id.0).filter(|id| *id >= 0),
                replicas: ids(&partition.replica_nodes),
                isr: ids(&partition.isr_nodes),
                ..Partition::default()
            }));
        }
        snapshot.partitions.sort_by(|one, other| (&one.topic, one.number).cmp(&(&other.topic, other.number)));
        let replicas = snapshot.partitions.iter().flat_map(|partition| &partition.replicas);
        snapshot.brokers = replicas.map(|&id| (id, Broker::default())).collect();
        for broker in &metadata.brokers {
            let address = Some(format!("{}:{}", broker.host, broker.port));
            let rack = broker.rack.as_ref().map(ToString::to_string);
            snapshot.brokers.insert(broker.node_id.0, Broker { address, rack, state: State::Unreachable });
        }
        Ok(snapshot)
    }

    fn ask(
        &self,
        broker: &MetadataResponseBroker,
        source: &Source<'_>,
        security: &Security,
    ) -> io::Result<Reply> {
        let mut connection = Connection::open((&broker.host, broker.port as u16), security, source.timeout)?;
        let mut led: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
        for partition in self.partitions.iter().filter(|partition| partition.leader == Some(broker.node_id.0))
        {
            led.entry(&partition.topic).or_default().push(partition.number);
        }
        let mut rates = BTreeMap::new();
        if source.measures_load && !led.is_empty() {
            let (before, start) = (connection.offsets(&led)?, Instant::now());
            std::thread::sleep(LOAD_TIME);
            let (after, seconds) = (connection.offsets(&led)?, start.elapsed().as_secs_f64());
            rates.extend(after.into_iter().filter_map(|(partition, offset)| {
                let records = offset.saturating_sub(*before.get(&partition)?).max(0);
                Some((partition, records as f64 / seconds))
            }));
        }
        Ok(Reply {
            settings: connection.broker_settings(broker.node_id.0)?,
            min_insync_replicas: connection.min_insync_replicas(&led.into_keys().collect::<Vec<_>>())?,
            rates,
        })
    }

    fn add_replies(&mut self, replies: BTreeMap<i32, io::Result<Reply>>, features: &ApiVersionsResponse) {
        let mut all = BTreeMap::new();
        for (id, reply) in replies {
            let Some(Broker { address: Some(address), state, .. }) = self.brokers.get_mut(&id) else {
                continue;
            };
            match reply.inspect(|_| *state = State::Up).map(|reply| reply.settings) {
                Ok(Ok(settings)) => all.extend([(id, settings)]),
                Ok(Err(error)) => {
                    self.warnings.push(format!("The settings of broker {id} cannot be read: {error}"))
                }
                Err(error) => {
                    self.warnings.push(format!("Broker {id} cannot be reached at {address}: {error}"))
                }
            }
        }
        let (first, settings) = all.pop_first().unwrap_or_default();
        self.profile = version::profile(features, &settings);
        self.settings =
            settings.into_iter().filter(|(name, _)| isrlab_scenarios::Properties::is_used(name)).collect();
        for (name, value) in &self.settings {
            let mut others = all.iter().filter_map(|(id, settings)| Some((id, settings.get(name)?)));
            if let Some((id, other)) = others.find(|(_, other)| *other != value) {
                self.warnings.push(format!("{name} is {value} on broker {first}, and {other} on broker {id}. A scenario gets the first value."));
            }
        }
        if features.supported_features.iter().any(|feature| &*feature.name == ELR) {
            self.settings.insert(ELR.to_owned(), version::level(features, ELR).unwrap_or(0).to_string());
        }
    }
}

/// Host and port of `host:9092`, `[::1]:9092` or `SSL://host:9093`.
fn address(server: &str) -> Result<(&str, u16), ReportError> {
    let parts = server.split_once("://").map_or(server, |(_, rest)| rest).trim().rsplit_once(':');
    let found = parts.and_then(|(host, port)| Some((host.trim_matches(['[', ']']), port.parse().ok()?)));
    found.filter(|(host, _)| !host.is_empty()).ok_or_else(|| {
        ReportError::refused(format!(
            "--bootstrap-server: {server:?} is not HOST:PORT, such as localhost:9092"
        ))
    })
}
