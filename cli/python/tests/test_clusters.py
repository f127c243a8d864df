"""Sweeps and searches on a real Slurm and a real Dask cluster.

ISRLAB_MILLION=1 makes the sweep a million runs long.
"""

import contextlib
import hashlib
import os
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path
from unittest import mock

import clusters
import duckdb
import isrlab
import psutil
from clusters import output, wait_for, workers_in

PROGRAM = isrlab._program()
SWEEP = ["flapping-map", "--seeds=3"]
if os.environ.get("ISRLAB_MILLION"):
    SWEEP = ["flapping-map", "--seeds=3907", "--duration=50ms"]
ENDLESS = ["flapping-map", "--duration=100h"]


def setUpModule():
    global WORK_DIR, LOCAL_RUN
    # Paths must survive a shell, and the patterns in Slurm's file names.
    WORK_DIR = Path(
        unittest.enterModuleContext(tempfile.TemporaryDirectory(prefix="it's 5% "))
    ).resolve()
    LOCAL_RUN = subprocess.run(
        [PROGRAM, "sweep", *SWEEP, "--dataset", "--out=local"],
        cwd=WORK_DIR,
        capture_output=True,
        text=True,
    )


def digests(folder):
    files = [file for file in folder.iterdir() if file.name != "runs.dataset"]
    return {file.name: hashlib.sha256(file.read_bytes()).hexdigest() for file in files}


def wait_until_stopped(process):
    wait_for(
        lambda: process.status() in (psutil.STATUS_STOPPED, psutil.STATUS_ZOMBIE), "the signal"
    )


def freeze_mid_shard():
    """Stops a worker that has finished runs in an open journal, and returns it."""
    for worker in workers_in(WORK_DIR):
        with contextlib.suppress(psutil.Error):
            if worker.status() != psutil.STATUS_STOPPED:
                worker.suspend()
                wait_until_stopped(worker)
                if any(
                    file.path.endswith(".jsonl") and file.mode != "r" and file.position > 1500
                    for file in worker.open_files()
                ):
                    return worker
                worker.resume()


class EngineTests:
    def setUp(self):
        self.out = WORK_DIR / self.id()

    def start(self, *arguments):
        pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True}
        process = self.enterContext(
            subprocess.Popen([PROGRAM, "sweep", *arguments], start_new_session=True, **pipes)
        )
        self.addCleanup(process.terminate)
        return process

    def submit(self, *arguments):
        return self.start(*arguments, "--out", self.out, *self.on)

    def wait_for_exit(self, process, code):
        stderr = process.communicate(timeout=3600 if os.environ.get("ISRLAB_MILLION") else 300)[1]
        self.assertEqual(process.returncode, code, stderr)
        return stderr

    def assert_matches_local_run(self, process):
        stderr = self.wait_for_exit(process, LOCAL_RUN.returncode)
        self.assertNotIn("error: ", stderr)
        self.assertEqual(digests(self.out), digests(WORK_DIR / "local"))
        return stderr

    def assert_dataset_has_the_runs(self, folder):
        table = duckdb.read_parquet(str(WORK_DIR / "local/runs.parquet"))
        dataset = duckdb.read_parquet(
            str(folder / "runs.dataset/*/*.parquet"), hive_partitioning=True
        )
        columns = ", ".join(f'"{name}"' for name in table.columns)
        checksum = f"count(*), sum(hash({columns}))"
        self.assertEqual(
            dataset.aggregate(checksum).fetchall(), table.aggregate(checksum).fetchall()
        )

    def test_a_search_gives_the_same_files(self):
        search = [PROGRAM, "fuzz", "--profile=kafka-0.10.2", "--profile=kafka-4.4", "--seeds=300"]
        local = WORK_DIR / f"{self.id()}.local"
        for options in (["--out", local], ["--out", self.out, *self.on]):
            process = subprocess.run(search + options, capture_output=True, text=True, timeout=300)
            self.assertEqual(process.returncode, 1, process.stderr)
        self.assertIn("KAFKA-1211.toml", digests(local))
        self.assertEqual(digests(self.out), digests(local))

    def test_ctrl_c_cancels_the_workers(self):
        sweep = self.submit(*ENDLESS)
        workers = wait_for(lambda: workers_in(WORK_DIR), "a worker")
        # A stopped worker cannot end by itself.
        workers[0].suspend()
        os.killpg(sweep.pid, signal.SIGINT)
        self.assertIn("isrlab sweep --resume", self.wait_for_exit(sweep, 3))
        wait_for(lambda: not workers_in(WORK_DIR), "the end of the workers", 20)


class Slurm(EngineTests, unittest.TestCase):
    on = ["--on=slurm", "--partition=short", "--tasks=4"]

    @classmethod
    def setUpClass(cls):
        cls.enterClassContext(clusters.slurm())

    def tearDown(self):
        clusters.cancel_jobs()

    def hold(self, *arguments):
        """Submits a sweep whose jobs wait.

        Returns the process, the id of the job array, and a function that releases the jobs.
        """
        output("scontrol", "update", "partition=short", "state=down")
        sweep = self.submit(*arguments)
        array = next(line for line in sweep.stderr if line.startswith("Submitted")).split()[3]
        return sweep, array, lambda: output("scontrol", "update", "partition=short", "state=up")

    def test_killed_workers_do_not_change_the_output(self):
        sweep = self.submit(*SWEEP, "--dataset")
        killed, requeued = (wait_for(freeze_mid_shard, "a busy worker") for _ in range(2))
        job, other = killed.environ(), requeued.environ()
        killed.kill()
        task = f"{other['SLURM_ARRAY_JOB_ID']}_{other['SLURM_ARRAY_TASK_ID']}"
        subprocess.run(["scontrol", "requeue", task], check=True)
        self.assertIn(
            f"on {job['SLURMD_NODENAME']} ended as FAILED", self.assert_matches_local_run(sweep)
        )
        self.assert_dataset_has_the_runs(self.out)
        self.assert_dataset_has_the_runs(WORK_DIR / "local")
        tasks = output(
            "squeue",
            "--states=all",
            "--noheader",
            "--format=%i|%N",
            "--name",
            job["SLURM_JOB_NAME"],
        ).split()
        retry_nodes = {
            task.split("|")[1]
            for task in tasks
            if "_" in task and not task.startswith(job["SLURM_ARRAY_JOB_ID"] + "_")
        }
        self.assertEqual(retry_nodes, set(clusters.NODES) - {job["SLURMD_NODENAME"]})

    def test_a_detached_sweep_ends_by_itself_even_without_accounting(self):
        (WORK_DIR / "bin").mkdir()
        (WORK_DIR / "bin/sacct").symlink_to("/bin/false")
        with mock.patch.dict(os.environ, PATH=f"{WORK_DIR}/bin:{os.environ['PATH']}"):
            self.assertIn("--on slurm", self.wait_for_exit(self.submit(*SWEEP, "--detach"), 3))
        wait_for(freeze_mid_shard, "a busy worker").kill()
        with wait_for(
            lambda: next(self.out.glob("*/merge.log"), None), "the merge job"
        ).open() as log:
            wait_for(lambda: not output("squeue", "--noheader"), "the end of the jobs")
            self.assertIn("ended as FAILED", log.read())
        self.assertEqual(digests(self.out), digests(WORK_DIR / "local"))

    def test_new_jobs_continue_after_a_time_limit(self):
        self.wait_for_exit(self.submit(*SWEEP, "--time=7", "--detach"), 3)
        job = wait_for(freeze_mid_shard, "a busy worker").environ()
        task = f"{job['SLURM_ARRAY_JOB_ID']}_{job['SLURM_ARRAY_TASK_ID']}"
        self.assertEqual(output("squeue", "--noheader", "--format=%l", "--jobs", task), "7:00\n")
        sweep = self.start("--resume", self.out, "--on=slurm")
        subprocess.run(["scontrol", "update", f"jobid={task}", "endtime=now+2"], check=True)
        self.assertIn("ended as TIMEOUT", self.assert_matches_local_run(sweep))

    def test_versions_must_agree(self):
        sweep, _, release = self.hold(*SWEEP)
        (spec,) = self.out.glob("*/*/round.json")
        spec.write_text(spec.read_text().replace('"version":"', '"version":"9'))
        release()
        self.assertIn("install the same version", self.wait_for_exit(sweep, 2))

    def test_it_gives_up_if_no_worker_can_start(self):
        # Jobs fail if they cannot open their logs.
        sweep, array, release = self.hold(*SWEEP)
        for job in range(int(array), int(array) + 30):
            for task in range(4):
                (self.out / f"journal.shards/worker-{job}_{task}.log").mkdir()
        release()
        self.assertIn("no run finished in 3 attempts", self.wait_for_exit(sweep, 3))

    def test_a_wrong_partition_changes_nothing(self):
        sweep = self.start(*SWEEP, "--out", self.out, "--on=slurm", "--partition=none")
        self.assertIn("invalid partition", self.wait_for_exit(sweep, 2))
        self.assertFalse(self.out.exists())


class Dask(EngineTests, unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(clusters.dask(WORK_DIR))
        cls.on = ["--on=dask", "--scheduler", cls.cluster.scheduler_address]

    def install(self, script, workers):
        """Replaces isrlab on some of the workers."""
        program = WORK_DIR / "other-isrlab"
        program.write_text(f"#!/bin/sh\n{script}\n")
        program.chmod(0o755)
        client = self.enterContext(self.cluster.get_client())
        client.wait_for_workers(4)
        original = PROGRAM
        self.addCleanup(client.run, lambda: os.environ.update(ISRLAB=original))
        client.run(
            lambda: os.environ.update(ISRLAB=str(program)),
            workers=list(client.nthreads())[:workers],
        )

    def test_killed_workers_do_not_change_the_output(self):
        sweep = self.submit(*SWEEP, "--dataset")
        killed, orphan = (wait_for(freeze_mid_shard, "a busy worker") for _ in range(2))
        killed.kill()
        orphan.parent().kill()
        orphan.resume()
        self.assertIn("runs again", self.assert_matches_local_run(sweep))
        self.assert_dataset_has_the_runs(self.out)

    def test_shards_avoid_broken_workers(self):
        self.install("exit 1", workers=3)
        self.assertIn("runs again", self.assert_matches_local_run(self.submit(*SWEEP)))

    def test_it_gives_up_if_all_workers_are_broken_and_one_machine_continues(self):
        self.install("echo no disk >&2; exit 3", workers=4)
        self.assertRegex(self.wait_for_exit(self.submit(*SWEEP), 3), "failed 5 times.*no disk")
        self.assert_matches_local_run(self.start("--resume", self.out))

    def test_versions_must_agree(self):
        self.install(
            f"""sed -i 's/"version": "/&9/' "$3/round.json"; exec '{PROGRAM}' "$@" """, workers=4
        )
        self.assertIn("install the same version", self.wait_for_exit(self.submit(*SWEEP), 2))

    def test_python_starts_a_local_cluster(self):
        local, remote = (
            isrlab.sweep("broker-killed", seeds=2, **options)
            for options in ({}, {"on": "dask", "tasks": 1})
        )
        self.assertEqual(digests(remote.folder), digests(local.folder))
