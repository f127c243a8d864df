//! A snapshot as a scenario for `isrlab replay`.

use super::{Partition, ScenarioError, Snapshot, State};
use isrlab_scenarios::{FILE_BYTES_MAX, Scenario};

/// A faster producer sends several records at a time, so that the replay stays short.
const SENDS_PER_SECOND_MAX: f64 = 100.0;

const HEAD: &str = r#"title = "A snapshot of a live cluster"

about = """
Brokers, topics and settings are those of the cluster. The current leader is the first replica of each partition.
Brokers that were down stop at time 0; all other replicas start in sync. Rates of producers are measured.
Record sizes, latencies and settings of clients are isrlab's defaults.
"""

duration = "60s"
"#;

impl Snapshot {
    /// The scenario as TOML, with these topics, or with all if none is named.
    ///
    /// # Errors
    /// If the simulator cannot run it.
    pub fn scenario(&self, topics: &[String]) -> Result<String, ScenarioError> {
        let profile = self.profile.ok_or(ScenarioError::UnknownVersion)?;
        if let Some(name) = topics.iter().find(|name| self.topics().all(|topic| topic[0].topic != **name)) {
            return Err(ScenarioError::UnknownTopic(name.clone()));
        }
        let mut text = format!("{HEAD}compare = \"{}\"\n\n[settings]\n", profile.name);
        for (name, value) in &self.settings {
            if name == "broker.session.timeout.ms" {
                text += "# The brokers report this value. Change it if your controllers have another one.\n";
            }
            text += &format!("\"{name}\" = {value}\n");
        }
        for (id, broker) in &self.brokers {
            let rack =
                broker.rack.as_ref().map_or(String::new(), |rack| format!(" # rack {}", rack.escape_debug()));
            text += &format!("\n[[broker]]\nid = {id}{rack}\n");
        }
        for partitions in self.topics().filter(|topic| topics.is_empty() || topics.contains(&topic[0].topic))
        {
            text += &(topic(partitions) + &producer(partitions));
        }
        text += &self.faults();
        if text.len() as u64 > FILE_BYTES_MAX {
            return Err(ScenarioError::TooLarge);
        }
        let spec = Scenario::parse(&text, "snapshot").and_then(|scenario| scenario.cluster_spec(&profile));
        spec.map_err(ScenarioError::Invalid)?;
        Ok(text)
    }

    /// The partitions of each topic.
    pub fn topics(&self) -> impl Iterator<Item = &[Partition]> {
        self.partitions.chunk_by(|one, next| one.topic == next.topic)
    }

    fn faults(&self) -> String {
        let (down, running): (Vec<i32>, Vec<i32>) =
            self.brokers.keys().partition(|&&id| self.state(id) == State::Down);
        let stops = down.iter().map(|id| {
            format!("\n[[fault]]\nname = \"broker-{id}-is-down\"\nkind = \"shutdown\"\nbroker = {id}\nat = \"0s\"\n")
        });
        let example = running.first().map(|id| {
            format!(
                "\n# Uncomment this to simulate a restart. With kind = \"crash\" the broker is killed.\n# [[fault]]\n\
                 # name = \"restart\"\n# kind = \"shutdown\"\n# broker = {id}\n# at = \"10s\"\n# \"restart.after\" = \"20s\"\n"
            )
        });
        stops.chain(example).collect()
    }
}

fn topic(partitions: &[Partition]) -> String {
    let mut text = format!("\n[[topic]]\nname = {:?}\n", partitions[0].topic);
    if let Some(least) = partitions.iter().filter_map(|partition| partition.min_insync_replicas).max() {
        text += &format!("\"min.insync.replicas\" = {least}\n");
    }
    text += "replicas = [\n";
    for partition in partitions {
        let mut replicas = partition.replicas.clone();
        replicas.sort_by_key(|&id| Some(id) != partition.leader);
        text += &format!("  {replicas:?},");
        if replicas != partition.replicas || partition.isr.len() < replicas.len() {
            text += &format!(" # replicas {:?}, ISR {:?}", partition.replicas, partition.isr);
        }
        text += "\n";
    }
    text + "]\n"
}

fn producer(partitions: &[Partition]) -> String {
    let rate: f64 = partitions.iter().filter_map(|partition| partition.records_per_second).sum();
    if rate <= 0.0 {
        return String::new();
    }
    let (topic, records) = (&partitions[0].topic, (rate / SENDS_PER_SECOND_MAX).ceil());
    format!(
        "\n[[producer]]\nname = \"to-{topic:.246}\"\ntopic = {topic:?}\nacks = \"all\"\nrate = \"{:.2}/s\"\nrecords = {records}\n",
        rate / records
    )
}
