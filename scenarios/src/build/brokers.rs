//! Builds the brokers from `brokers = N`, `racks`, `[machine]`, `[supervisor]` and the `[[broker]]` tables.
//!
//! Each broker starts with the simulator's defaults. `[machine]` changes them for all brokers, and a
//! `[[broker]]` table for one. With `brokers = N`, the ids 1 to N exist even without a table.

use std::collections::BTreeMap;

use isrlab_sim::engine::Distribution;
use isrlab_sim::spec::{BrokerSpec, MachineSpec, SupervisorSpec, TimerPhases};
use itertools::Itertools;

use super::{check_order, clock, set};
use crate::document::Location;
use crate::file::{Broker, Duration, Machine, ScenarioFile};
use crate::text::diagnostic::Problem;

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
        if let Some(count) = file.broker_count
            && !(1..=count).contains(&id)
        {
            return at.refuse(
                "id",
                format!("is {id}"),
                format!("an id from 1 to {count}, because brokers = {count}"),
            );
        }

        let spec = broker(table, at, with_defaults(id))?;
        if brokers.contains_key(&id) {
            return at.refuse(
                "id",
                format!("is {id}, like that of another broker"),
                "a unique id",
            );
        }
        brokers.insert(id, spec);
    }

    for id in 1..=file.broker_count.unwrap_or(0) {
        brokers.entry(id).or_insert_with(|| with_defaults(id));
    }
    if brokers.is_empty() {
        let accepted =
            "the number of brokers, such as brokers = 3, or a [[broker]] table for each of them";
        return root.refuse("brokers", "is missing", accepted);
    }

    let mut brokers: Vec<_> = brokers.into_values().collect();
    assign_racks(&mut brokers, &file.racks, root)?;
    Ok(brokers)
}

/// Returns the times of `[supervisor]`.
pub(super) fn supervisor(file: &ScenarioFile, root: &Location) -> Result<SupervisorSpec, Problem> {
    let table = file.supervisor.unwrap_or_default();
    if table.liveness_timeout.is_some() && table.restart_after.is_none() {
        return root.entry("supervisor").refuse(
            "liveness.timeout",
            "kills brokers, but nothing starts them again",
            "also supervisor.restart.after, such as \"10s\"",
        );
    }
    Ok(table.into())
}

/// Deals out `racks` to the brokers in turn. A broker with a `broker.rack` keeps that rack.
/// Afterwards either all brokers must have a rack, or none.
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
        let assigned = broker.rack.get_or_insert_with(|| rack.clone());
        if !racks.contains(assigned) {
            let message = format!(
                "lacks \"{assigned}\", the broker.rack of broker {}",
                broker.id
            );
            return root.refuse("racks", message, "the racks of all brokers");
        }
    }

    if let Some(with_rack) = brokers.iter().find(|broker| broker.rack.is_some())
        && let Some(without_rack) = brokers.iter().find(|broker| broker.rack.is_none())
    {
        let message = format!(
            "gives broker {} a rack, but not broker {}",
            with_rack.id, without_rack.id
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
    let each_direction = table.network_bandwidth;
    set(
        &mut machine.inbound,
        table.network_inbound.or(each_direction).map(u64::from),
    );
    set(
        &mut machine.outbound,
        table.network_outbound.or(each_direction).map(u64::from),
    );
    set(&mut machine.disk, table.disk_throughput.map(u64::from));
    set(&mut machine.page_cache, table.page_cache);
}

/// Checks one `[[broker]]` table, and applies its values to `defaults`.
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
        recovery_time: table.recovery_time.map(Into::into),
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
    set(&mut spec.shutdown_time, table.shutdown_time);
    Ok(spec)
}
