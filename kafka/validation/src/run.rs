//! Runs a plan on a real cluster, and records what happened.
//!
//! [`record`] goes through these [`Phase`]s: it starts the nodes, lets the clients warm up, and applies the faults in
//! real time. It then kills all processes, and checks the clients' output against the logs and the disks.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant, UNIX_EPOCH};

use isrlab_logs::Logs;
use isrlab_sim::engine::SimTime;
use isrlab_sim::history::Findings;

use crate::driver::{Applied, apply_faults};
use crate::history::{self, Observations};
use crate::metadata::{PartitionMetadata, active_controller, controller_log};
use crate::recording::Recording;
use crate::{
    Clients, FaultResult, Kafka, Phase, RealCluster, RealRunPlan, Result, controller_faults,
    effects, limits, network, read, recorder,
};

/// The time from the first acknowledgements to the start of the scenario. A JVM is slow at first.
const WARM_UP: Duration = Duration::from_secs(8);

/// The result of a scenario on a real cluster.
pub struct RealRun {
    /// The values that a simulation can predict, and the signs of a slow machine.
    pub recording: Recording,
    /// The result of the simulator's history checker.
    pub findings: Findings,
    /// The lost and the duplicated records, as CSV.
    pub offsets: String,
    /// The events in the logs of the nodes.
    pub logs: Logs,
    pub(crate) metadata: Vec<PartitionMetadata>,
    /// The start of the scenario, in milliseconds since 1970.
    pub start_ms: i64,
    /// The nodes whose process ended without a fault.
    pub exited: BTreeSet<i32>,
    /// The effect of each fault, in the order of the scenario.
    pub faults: Vec<FaultResult>,
}

/// Starts a cluster and its clients, and applies the plan in real time. `folder` keeps their logs and settings.
///
/// # Errors
/// If `folder` is not empty, a process fails to start, or the run is interrupted. No process remains.
pub fn record(kafka: &Kafka<'_>, plan: &RealRunPlan, folder: &Path) -> Result<RealRun> {
    let result = run(kafka, plan, folder);
    // Ctrl-C also ends the processes that hold namespaces, which can cause another error first.
    kafka.monitor.check().and(result)
}

fn run(kafka: &Kafka<'_>, plan: &RealRunPlan, folder: &Path) -> Result<RealRun> {
    let monitor = kafka.monitor;
    // The proxies delay nothing until this is set.
    let shared_start = Arc::new(OnceLock::new());
    let gate = network::gate(
        plan.spec.clone(),
        plan.dedicated_controller(),
        shared_start.clone(),
    );

    (monitor.progress)(Phase::Starting);
    let mut cluster = RealCluster::new(kafka, plan, folder, gate)?;
    cluster.start(|_| String::new())?;

    (monitor.progress)(Phase::WarmingUp);
    let mut clients = Clients::start(&mut cluster)?;
    let warm_up = WARM_UP.max(limits::settling_time(&plan.spec));
    cluster.sleep(warm_up)?;
    if let Some(id) = plan.mirror {
        cluster.start_mirror(id)?;
        clients.wait_for(&mut cluster, "copying")?;
    }
    if active_controller(&cluster.read_logs()?).is_some_and(|id| id != plan.controller) {
        let problem = "the active controller changed during the warm-up; the machine is too busy";
        return Err(crate::Error::Process(problem.to_owned()));
    }

    cluster.update_network(SimTime::ZERO)?;
    let started = *shared_start.get_or_init(Instant::now);
    let start_ms = unix_ms();
    clients.command("start")?;
    let applied = apply_faults(&mut cluster, &mut clients, started)?;

    (monitor.progress)(Phase::Checking);
    finish(cluster, clients, start_ms, applied)
}

/// Ends all processes, and checks the history.
fn finish(
    mut cluster: RealCluster<'_>,
    clients: Clients,
    start_ms: i64,
    applied: Applied,
) -> Result<RealRun> {
    let plan = cluster.plan;
    let window = start_ms..unix_ms();
    let client_output = clients.finish(&mut cluster)?;
    cluster.kill_all();

    let paths: Vec<_> = plan.nodes().map(|id| cluster.log(id)).collect();
    let logs = Logs::read(&paths)?;
    let texts = cluster.read_logs()?;
    let partitions = 0..plan.partitions.len();
    let metadata: Vec<_> = partitions
        .clone()
        .map(|partition| {
            if plan.has_zookeeper() {
                PartitionMetadata::from_zookeeper(plan, partition, &logs, window.end)
            } else {
                PartitionMetadata::from_kraft(plan, partition, &texts, window.end)
            }
        })
        .collect();

    // Without the brokers' lines, the log of a former leader would count as the final one, and show a loss.
    let lacks_leader_lines = metadata
        .iter()
        .any(|partition| !partition.has_logged_leader_start());
    if !plan.has_zookeeper() && lacks_leader_lines {
        let problem = "this build does not log `Leader … starts at leader epoch`, so its history cannot be checked";
        return Err(crate::Error::Process(problem.to_owned()));
    }

    let final_logs = partitions.map(|partition| cluster.final_logs(partition));
    let observations = Observations {
        window,
        clients: &client_output,
        actions: &applied.actions,
        metadata: &metadata,
        final_logs: &final_logs.collect::<Result<Vec<_>>>()?,
    };
    let mut findings = history::check(plan, &observations);
    let exceptions = controller_faults::find(&texts, &observations.window);
    if !plan.has_zookeeper() {
        controller_faults::judge(&exceptions, &metadata, start_ms, &mut findings);
    }

    let client_log = read(&cluster.folder.join("clients.log"))?;
    let run_logs = recorder::RunLogs {
        parsed: &logs,
        nodes: &texts,
        clients: &client_log,
        controller_faults: &exceptions,
    };
    Ok(RealRun {
        recording: recorder::recording(
            plan,
            cluster.kafka,
            &observations,
            &findings,
            &applied,
            &run_logs,
        ),
        faults: effects::results(
            plan,
            &applied,
            &observations,
            &logs,
            &controller_log(&texts),
        ),
        offsets: history::offsets(plan, &observations),
        findings,
        logs,
        metadata,
        start_ms,
        exited: applied.exited,
    })
}

fn unix_ms() -> i64 {
    UNIX_EPOCH
        .elapsed()
        .map_or(0, |elapsed| elapsed.as_millis() as i64)
}
