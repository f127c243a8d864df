//! `brokers = N`, `racks`, `[machine]` and the `[[broker]]` tables.

use std::collections::BTreeMap;

use isrlab_sim::engine::Distribution;
use isrlab_sim::spec::{BrokerSpec, MachineSpec, TimerPhases};
use itertools::Itertools;

use super::{check_order, clock, set};
use crate::diagnostic::Problem;
use crate::document::Location;
use crate::file::{Broker, Duration, Machine, ScenarioFile};

/// Returns the brokers, sorted by id.
pub(super) fn build(file: &ScenarioFile, root: &Location) -> Result<Vec<BrokerSpec>, Problem> {
    let with_defaults = |id| {
        let mut spec = BrokerSpec::new(id);
        if file.timer_phases == Some(TimerPhases::Fixed) {
            spec.startup_time = Distribution::Constant(spec.startup_time.mean());
        }
        let threads = file.setting::<u32>("num.io.threads");
        set(&mut spec.io_threads, threads);
        if let Some(table) = &file.machine {
            apply_limits(&mut spec.machine, table);
        }
        spec
    };
    let mut brokers = BTreeMap::new();
    for (table, at) in root.zip("broker", &file.brokers) {
        let id = table.id;
        if let Some(count) = file
            .broker_count
            .filter(|count| !(1..=*count).contains(&id))
        {
            return at.refuse(
                "id",
                format!("is {id}"),
                format!("an id from 1 to {count}, because brokers = {count}"),
            );
        }
        if brokers
            .insert(id, broker(table, at, with_defaults(id))?)
            .is_some()
        {
            return at.refuse(
                "id",
                format!("is {id}, like that of another broker"),
                "a unique id",
            );
        }
    }
    for id in 1..=file.broker_count.unwrap_or(0) {
        brokers.entry(id).or_insert_with(|| with_defaults(id));
    }
    if brokers.is_empty() {
        let accepted =
            "the number of brokers, such as brokers = 3, or a [[broker]] table for each of them";
        return root.refuse("brokers", "is missing", accepted);
    }
    let mut brokers = Vec::from_iter(brokers.into_values());
    assign_racks(&mut brokers, &file.racks, root)?;
    Ok(brokers)
}

fn assign_racks(
    brokers: &mut [BrokerSpec],
    racks: &[String],
    root: &Location,
) -> Result<(), Problem> {
    if let Some(rack) = racks.iter().duplicates().next() {
        return root.refuse("racks", format!("names \"{rack}\" twice"), "each name once");
    }
    if racks.len() > brokers.len() {
        let message = format!("has {} racks for {} brokers", racks.len(), brokers.len());
        return root.refuse("racks", message, "at most one rack for each broker");
    }
    for (broker, rack) in brokers.iter_mut().zip(racks.iter().cycle()) {
        let own = broker.rack.get_or_insert_with(|| rack.clone());
        if !racks.contains(own) {
            let message = format!("lacks \"{own}\", the broker.rack of broker {}", broker.id);
            return root.refuse("racks", message, "the racks of all brokers");
        }
    }
    let with = brokers.iter().find(|it| it.rack.is_some());
    let without = brokers.iter().find(|it| it.rack.is_none());
    if let (Some(with), Some(without)) = (with, without) {
        let message = format!(
            "gives broker {} a rack, but not broker {}",
            with.id, without.id
        );
        return root.refuse(
            "broker",
            message,
            "a broker.rack for each broker, or `racks`",
        );
    }
    Ok(())
}

/// Applies the table's values to those in `machine`.
fn apply_limits(machine: &mut MachineSpec, table: &Machine) {
    let both = table.network_bandwidth;
    set(
        &mut machine.inbound,
        table.network_inbound.or(both).map(u64::from),
    );
    set(
        &mut machine.outbound,
        table.network_outbound.or(both).map(u64::from),
    );
    set(&mut machine.disk, table.disk_throughput.map(u64::from));
    set(&mut machine.page_cache, table.page_cache);
}

fn broker(table: &Broker, at: &Location, defaults: BrokerSpec) -> Result<BrokerSpec, Problem> {
    check_order(
        table.fetches.as_deref().unwrap_or_default(),
        PartialOrd::lt,
        at.entry("fetches"),
    )?;
    if table.fetch_records.is_some() {
        let Some(times) = &table.fetches else {
            return at.refuse(
                "fetch.records",
                "needs `fetches`",
                "one number for each time in `fetches`",
            );
        };
        at.require_length("fetch.records", times.len())?;
    }

    let mut spec = BrokerSpec {
        fetch_records: table.fetch_records.clone().unwrap_or_default(),
        isr_check_first: table.isr_check_first.map(Duration::time),
        fetch_arrivals: table.fetches.as_deref().map(Duration::times),
        handover_time: table.handover_time.map(Into::into),
        heartbeat_phase: table.heartbeat_phase.map(Into::into),
        clock: clock(table.clock_offset, table.clock_drift_ppm),
        rack: table.broker_rack.clone(),
        ..defaults
    };
    let machine = Machine {
        network_bandwidth: table.network_bandwidth,
        network_inbound: table.network_inbound,
        network_outbound: table.network_outbound,
        disk_throughput: table.disk_throughput,
        page_cache: table.page_cache,
    };
    apply_limits(&mut spec.machine, &machine);
    set(&mut spec.service_time, table.service_time);
    set(&mut spec.io_threads, table.num_io_threads);
    set(&mut spec.first_fetch, table.first_fetch.map(Duration::time));
    set(&mut spec.startup_time, table.startup_time);
    set(&mut spec.recovery_time, table.recovery_time);
    set(&mut spec.shutdown_time, table.shutdown_time);
    Ok(spec)
}
