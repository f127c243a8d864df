//! Sweeps on Slurm. A round is an array of workers and a merge job that depends on it. If runs are
//! missing, the merge job submits the next round. So a sweep needs no process on the login node.

use super::{Open, Remote, check_refusal, shielded, this_program};
use crate::output;
use crate::replay::cores;
use isrlab_reports::document::SweepReport;
use isrlab_reports::folder::{Manifest, SHARDS, WholeFile};
use isrlab_reports::run::shards::{self, Sharded, Workers};
use isrlab_reports::run::{self, Control, quoted};
use isrlab_reports::{ClusterSimulator, ExitCode, Plan, ReportError};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

const TASKS: u16 = 16;
/// The sweep gives up after this many rounds in a row that finish no run.
const IDLE_ROUNDS_MAX: u32 = 3;
const JOBS: &str = "slurm.json";
const MERGE_LOG: &str = "merge.log";
const TICK: Duration = Duration::from_millis(200);
/// Slurm's controller serves many users, so a long sweep asks it less and less often.
const ASK_EVERY_MAX: Duration = Duration::from_secs(30);

/// What one round passes on to the next.
#[derive(Serialize, Deserialize)]
struct Jobs {
    options: Remote,
    /// All jobs of the sweep have this name.
    name: String,
    round: PathBuf,
    array: String,
    /// When the round began.
    runs_done: usize,
    idle_rounds: u32,
    failed_nodes: BTreeSet<String>,
}

pub fn sweep(
    options: &Remote,
    resumed: Option<&Path>,
    open: Open<'_>,
    control: Control<'_>,
) -> Result<Option<SweepReport>, ReportError> {
    if let Some(path) = resumed
        && let Some(jobs) = Jobs::read(path)
        && jobs.are_queued()?
    {
        let plan = Plan::of_manifest(&Manifest::of_sweep(path)?, path, 1)?;
        return jobs.follow(options, &plan, path, control).map(Some);
    }
    // Slurm checks the options before an earlier result is replaced.
    let array = format!("--array=0-{}", options.tasks.unwrap_or(TASKS) - 1);
    sbatch(options, &["--test-only", &array, "--wrap=true"])
        .map_err(|error| ReportError::refused(format!("--on slurm: {error}")))?;
    let Some(sweep) = open()? else { return Ok(None) };
    let (plan, path, notes) = (sweep.plan.clone(), sweep.path().to_owned(), sweep.notes.clone());
    let mut jobs = Jobs::new(options);
    if let Some(report) = jobs.advance(sweep, control.stop)? {
        return Ok(Some(report));
    }
    Ok(Some(SweepReport { notes, ..jobs.follow(options, &plan, &path, control)? }))
}

/// `isrlab slurm-merge`: the job that starts when all workers of a round have ended.
pub fn merge_job(round: &Path) -> ExitCode {
    after_round(round).map_or_else(|error| output::failure(&error), |()| ExitCode::Held)
}

fn after_round(round: &Path) -> Result<(), ReportError> {
    let path = round.ancestors().nth(2).unwrap_or(round);
    let jobs = Jobs::read(path).filter(|jobs| jobs.round == round);
    let mut jobs =
        jobs.ok_or_else(|| ReportError::input(round, None, "is not the latest round of a sweep"))?;
    check_refusal(round)?;
    let Some(sweep) = Sharded::open(path, cores())? else { return Ok(()) };
    let runs_done = shards::runs_done(path)?;
    if runs_done < sweep.plan.runs() {
        jobs.note_failures();
        jobs.idle_rounds = if runs_done > jobs.runs_done { 0 } else { jobs.idle_rounds + 1 };
        if jobs.idle_rounds == IDLE_ROUNDS_MAX {
            return Err(ReportError::Incomplete(format!(
                "no run finished in {IDLE_ROUNDS_MAX} attempts; a run may need more time (--time) or memory \
                 (--sbatch=--mem=4G)"
            )));
        }
    }
    jobs.advance(sweep, &AtomicBool::new(false)).map(drop)
}

impl Jobs {
    fn new(options: &Remote) -> Self {
        let (round, array, runs_done, idle_rounds, failed_nodes) = Default::default();
        let name = format!("isrlab-{}", shards::unique());
        Jobs { options: options.clone(), name, round, array, runs_done, idle_rounds, failed_nodes }
    }

    fn read(sweep: &Path) -> Option<Self> {
        serde_json::from_slice(&std::fs::read(sweep.join(SHARDS).join(JOBS)).ok()?).ok()
    }

    /// Submits a round, or merges if no run is missing.
    fn advance(&mut self, sweep: Sharded, stop: &AtomicBool) -> Result<Option<SweepReport>, ReportError> {
        let workers = Workers { count: self.options.tasks.unwrap_or(TASKS).into(), short_shards: false };
        let Some((round, shards)) = sweep.next_round(workers, self.options.dataset, &ClusterSimulator)?
        else {
            return self.options.merge(sweep, stop).map(Some);
        };
        self.round = round.canonicalize().map_err(|source| ReportError::io("access", &round, source))?;
        self.runs_done = shards::runs_done(sweep.path())?;
        let (plan, tasks) = (sweep.plan.clone(), workers.count.min(shards));
        // The merge job needs the lock on the folder.
        drop(sweep);
        if let Err(error) = self.submit_round(tasks) {
            if !self.array.is_empty() {
                call("scancel", &[&self.array])?;
            }
            return Err(shards::unfinished(&plan, &error.to_string()));
        }
        output::note(&format!(
            "Submitted Slurm job {} ({}). Runs: {}, shards: {shards}, tasks: {tasks}",
            self.array,
            self.name,
            plan.runs().saturating_sub(self.runs_done)
        ));
        Ok(None)
    }

    fn submit_round(&mut self, tasks: usize) -> Result<(), ReportError> {
        self.array.clear();
        let (array, log) = (format!("--array=0-{}", tasks - 1), "--output=worker-%A_%a.log");
        let given = self.options.sbatch.iter().filter_map(|option| option.strip_prefix("--exclude="));
        let nodes: Vec<&str> = given.chain(self.failed_nodes.iter().map(String::as_str)).collect();
        let exclude = format!("--exclude={}", nodes.join(","));
        let elsewhere =
            (!self.failed_nodes.is_empty()).then(|| self.submit("worker", &[&array, log, &exclude]));
        // Slurm refuses the job if no other node is left.
        self.array =
            elsewhere.and_then(Result::ok).map_or_else(|| self.submit("worker", &[&array, log]), Ok)?;
        let file = self.round.with_file_name(JOBS);
        let text = serde_json::to_vec(self).map_err(|error| ReportError::io("write", &file, error.into()))?;
        WholeFile::write(&file, &text)?;
        let after = format!("--dependency=afterany:{}", self.array);
        self.submit("slurm-merge", &[&after, &format!("--output={MERGE_LOG}")]).map(drop)
    }

    /// Submits `isrlab VERB ROUND`, and returns the id of the job.
    fn submit(&self, verb: &str, more: &[&str]) -> Result<String, ReportError> {
        let [program, round] = [&this_program()?, &self.round].map(|path| quoted(&path.to_string_lossy()));
        let name = format!("--job-name={}", self.name);
        let folder = format!("--chdir={}", self.round.with_file_name("").display());
        let script = format!("--wrap=exec {program} {verb} {round}");
        let words = ["--parsable", "--requeue", "--open-mode=append", &name, &folder, &script];
        let answer = sbatch(&self.options, &[&words, more].concat())?;
        Ok(answer.lines().last().and_then(|line| line.split(';').next()).unwrap_or_default().to_owned())
    }

    /// Says why workers ended early, and stores the nodes to avoid.
    fn note_failures(&mut self) {
        let states = self.states();
        for (state, node) in states.lines().filter_map(|line| line.split_once('|')).collect::<BTreeSet<_>>() {
            if state != "COMPLETED" {
                output::note(&format!("A worker of job {} on {node} ended as {state}", self.array));
            }
            if matches!(state, "FAILED" | "NODE_FAIL" | "BOOT_FAIL" | "OUT_OF_MEMORY") {
                self.failed_nodes.insert(node.to_owned());
            }
        }
    }

    /// One line `STATE|NODE` for each worker.
    fn states(&self) -> String {
        let jobs = format!("--jobs={}", self.array);
        let accounted =
            call("sacct", &[&jobs, "--allocations", "--noheader", "--parsable2", "--format=state,nodelist"]);
        let is_final =
            |text: &String| !(text.is_empty() || text.contains("RUNNING") || text.contains("PENDING"));
        // Accounting may lag or be off. The controller remembers jobs for a few minutes.
        let recent = || call("squeue", &[&jobs, "--states=all", "--noheader", "--format=%T|%N"]).ok();
        accounted.ok().filter(is_final).or_else(recent).unwrap_or_default()
    }

    fn are_queued(&self) -> Result<bool, ReportError> {
        Ok(!call("squeue", &["--all", "--noheader", "--format=%i", "--name", &self.name])?.is_empty())
    }

    /// Waits for the last job, and returns the result.
    fn follow(
        &self,
        options: &Remote,
        plan: &Plan,
        path: &Path,
        control: Control<'_>,
    ) -> Result<SweepReport, ReportError> {
        if options.detach {
            output::note(&format!(
                "Wait for the result with isrlab sweep --resume {} --on slurm\nCancel the jobs with scancel --name {}",
                quoted(&path.to_string_lossy()),
                self.name
            ));
            std::process::exit(ExitCode::Inconclusive as i32);
        }
        self.wait(plan, path, control)?;
        let Some(sweep) = Sharded::open(path, cores())? else {
            return Ok(SweepReport {
                notes: Vec::new(),
                ..run::resume(path, 1, &ClusterSimulator, control)?
            });
        };
        if control.stop.load(Ordering::Relaxed) {
            return Err(shards::unfinished(plan, "the sweep was interrupted, and its jobs are cancelled"));
        }
        Jobs::read(path).map_or(Ok(()), |latest| check_refusal(&latest.round))?;
        if shards::runs_done(path)? == plan.runs() {
            output::note("note: the merge job did not finish; this machine merges instead");
            return self.options.merge(sweep, control.stop);
        }
        let reason = format!(
            "the jobs ended before the sweep did; see the logs in {}. All nodes must see this folder and {}",
            path.join(SHARDS).display(),
            this_program()?.display()
        );
        Err(shards::unfinished(plan, &reason))
    }

    /// Shows progress and the log of the merge jobs until no job is left. Ctrl-C cancels the jobs.
    fn wait(&self, plan: &Plan, path: &Path, control: Control<'_>) -> Result<(), ReportError> {
        let read_log = || std::fs::read_to_string(path.join(SHARDS).join(MERGE_LOG)).unwrap_or_default();
        let (started, before) = (Instant::now(), shards::runs_done(path)?);
        let (mut shown, mut done, mut next) = (read_log().len(), before, started);
        loop {
            std::thread::sleep(TICK);
            if control.stop.load(Ordering::Relaxed) {
                // This repeats, because a merge job may have submitted more jobs in the meantime.
                call("scancel", &["--name", &self.name])?;
            } else if Instant::now() < next {
                continue;
            }
            let queued =
                self.are_queued().inspect_err(|error| output::note(&format!("note: {error}; trying again")));
            let log = read_log();
            let whole_lines = log.rfind('\n').map_or(0, |at| at + 1);
            log.get(shown..whole_lines).unwrap_or_default().lines().for_each(output::note);
            shown = shown.max(whole_lines);
            if matches!(queued, Ok(false)) {
                return Ok(());
            }
            // The merge job removes the shards at its end.
            done = done.max(shards::runs_done(path).unwrap_or(done));
            (control.progress)(&shards::progress(plan, before, done));
            next = Instant::now() + (started.elapsed() / 30).min(ASK_EVERY_MAX);
        }
    }
}

fn sbatch(options: &Remote, words: &[&str]) -> Result<String, ReportError> {
    let mut all: Vec<&str> = options.sbatch.iter().map(String::as_str).collect();
    all.extend(options.partition.iter().flat_map(|name| ["--partition", name]));
    all.extend(options.time.iter().flat_map(|limit| ["--time", limit]));
    call("sbatch", &[&all, words].concat())
}

/// Runs a command of Slurm, and returns what it prints.
fn call(program: &str, words: &[&str]) -> Result<String, ReportError> {
    let mut command = shielded(program);
    // A user's default filters would hide our jobs.
    for (name, _) in std::env::vars_os() {
        if name.to_str().is_some_and(|name| name.starts_with("SQUEUE_") || name.starts_with("SCANCEL_")) {
            command.env_remove(name);
        }
    }
    let done = command.args(words).output().map_err(|error| {
        ReportError::refused(format!(
            "cannot start {program}: {error}; use a machine that can submit Slurm jobs"
        ))
    })?;
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim().to_owned();
    match done.status.success() {
        true => Ok(text(&done.stdout)),
        false => Err(ReportError::Incomplete(format!("{program} failed: {}", text(&done.stderr)))),
    }
}
