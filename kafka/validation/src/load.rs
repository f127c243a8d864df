//! The files from which `Clients.java` builds the producers and consumers of a scenario.
//!
//! Each client has one properties file. Keys that start with `isrlab.` are for `Clients.java`, and the others are
//! Kafka's settings. A list is a flat sequence of words. For example, `isrlab.arrivals= 1000 0 5` means: at 1000 ns,
//! send 5 records to partition 0.

use std::ops::Range;

use isrlab_scenarios::Scenario;
use itertools::Itertools;

use crate::limits::{starts_late, throttle_rates};
use crate::plan::{Arrival, RealRunPlan};

/// The warm-up has the scenario's mean rate, but its gaps stay in this range of nanoseconds.
const WARM_UP_GAP_NS: Range<u64> = 5_000_000..100_000_000;

impl RealRunPlan {
    /// Returns the name and the content of each client's properties file.
    pub(crate) fn client_files(
        &self,
        scenario: &Scenario,
        arrivals: &[Arrival],
    ) -> Vec<(String, String)> {
        let file = scenario.file();
        // The clones of a producer share its table.
        let tables = file
            .producers
            .iter()
            .flat_map(|table| vec![&table.name; table.count.unwrap_or(1)]);
        let producers = tables.enumerate().map(|(index, table)| {
            let settings = file.properties_of("producer", table);
            (
                format!("producer-{index}"),
                self.producer(index, &settings, arrivals),
            )
        });

        let consumers = self
            .spec
            .consumers
            .iter()
            .enumerate()
            .map(|(index, consumer)| {
                (
                    format!("consumer-{index}"),
                    self.consumer(index) + &file.properties_of("consumer", &consumer.name),
                )
            });
        producers.chain(consumers).collect()
    }

    /// Returns the lines of `load.properties`: the numbers of clients, the stored records and the rates of throttles.
    pub(crate) fn load(&self) -> String {
        let stored = self.partitions.iter().filter_map(|&(topic, number)| {
            let topic = &self.spec.topics[topic];
            let records = topic.stored_records(number);
            let bytes = topic.storage.record_bytes;
            (records > 0).then(|| format!(" {} {number} {records} {bytes}", topic.name))
        });

        let rates = throttle_rates(&self.spec);
        let settings = self
            .spec
            .brokers
            .iter()
            .flat_map(|broker| rates.iter().map(|rate| format!(" {} {rate}", broker.id)));

        format!(
            "producers={}\nconsumers={}\ntopic={}\nstored={}\nbroker.settings={}\n",
            self.spec.producers.len(),
            self.spec.consumers.len(),
            self.spec.topics[0].name,
            stored.collect::<String>(),
            settings.collect::<String>()
        )
    }

    /// Returns the file of a producer. `settings` are its Kafka settings, and `arrivals` those of all producers.
    fn producer(&self, index: usize, settings: &str, arrivals: &[Arrival]) -> String {
        let producer = &self.spec.producers[index];
        let partitions = self.checker.producers[index].partitions.clone();
        let number_in_topic = |partition: usize| {
            let (_, number) = self.partitions[partition];
            number
        };
        let numbers = partitions.map(|partition| number_in_topic(partition as usize));

        let own = arrivals.iter().filter(|arrival| arrival.producer == index);
        let gap_ns = self.spec.duration.as_nanos() / own.clone().count().max(1) as u64;
        let arrivals: String = own
            .map(|arrival| {
                let number = number_in_topic(arrival.partition);
                format!(" {} {number} {}", arrival.at.as_nanos(), arrival.records)
            })
            .collect();

        // The scenario may ask that each arrival is one request, which has one batch per partition.
        // A batch of size 0 takes one record, and a large one waits for a flush.
        let batching = match producer.records_per_arrival {
            _ if !producer.settings.arrival_is_request => "",
            1 => "batch.size=0\n",
            _ => "batch.size=1048576\nlinger.ms=10000\nisrlab.flush=true\n",
        };

        format!(
            "{}{settings}{batching}isrlab.record.bytes={}\nisrlab.clock.offset.ns={}\nisrlab.clock.drift.ppm={}\n\
             isrlab.warm.up.gap.ns={}\nisrlab.arrivals={arrivals}\n",
            self.client(&producer.name, producer.topic, numbers),
            producer.record_bytes,
            producer.timestamps.clock.offset_ns,
            producer.timestamps.clock.drift_ppm,
            gap_ns.clamp(WARM_UP_GAP_NS.start, WARM_UP_GAP_NS.end),
        )
    }

    /// Returns the file of a consumer, without the scenario's Kafka settings.
    fn consumer(&self, index: usize) -> String {
        let consumer = &self.spec.consumers[index];
        let all = 0..self.spec.topics[consumer.topic].partitions.len();
        let numbers = all.filter(|number| consumer.partition.is_none_or(|only| only == *number));
        let start = starts_late(&self.spec, consumer)
            .then(|| format!("isrlab.start.ns={}\n", consumer.start.as_nanos()));
        format!(
            "{}enable.auto.commit=false\n{}",
            self.client(&consumer.name, consumer.topic, numbers),
            start.unwrap_or_default(),
        )
    }

    /// Returns the lines that every client has. `numbers` are those of its partitions within the topic.
    fn client(&self, name: &str, topic: usize, numbers: impl Iterator<Item = usize>) -> String {
        // `partitions` is sorted by topic.
        let first_partition = self
            .partitions
            .partition_point(|(earlier, _)| *earlier < topic);
        format!(
            "client.id={name}\nisrlab.topic={}\nisrlab.first.partition={}\nisrlab.partitions={}\n",
            self.spec.topics[topic].name,
            first_partition,
            numbers.format(" "),
        )
    }
}
