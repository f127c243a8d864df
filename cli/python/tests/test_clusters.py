"""Sweeps and searches on a real Dask cluster.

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

import clusters
import isrlab
import psutil
from clusters import wait_for, workers_in

PROGRAM = isrlab._program()
SWEEP = ["flapping-map", "--seeds=3"]
if os.environ.get("ISRLAB_MILLION"):
    SWEEP = ["flapping-map", "--seeds=3907", "--duration=50ms"]
ENDLESS = ["flapping-map", "--duration=100h"]


def setUpModule():
    global WORK_DIR, LOCAL_RUN
    # Paths must survive a shell.
    WORK_DIR = Path(
        unittest.enterModuleContext(tempfile.TemporaryDirectory(prefix="it's 5% "))
    ).resolve()
    LOCAL_RUN = subprocess.run(
        [PROGRAM, "sweep", *SWEEP, "--out=local"],
        cwd=WORK_DIR,
        capture_output=True,
        text=True,
    )


def digests(folder):
    return {file.name: hashlib.sha256(file.read_bytes()).hexdigest() for file in folder.iterdir()}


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


class Dask(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(clusters.dask(WORK_DIR))
        cls.on = ["--on=dask", "--scheduler", cls.cluster.scheduler_address]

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
        sweep = self.submit(*SWEEP)
        killed, orphan = (wait_for(freeze_mid_shard, "a busy worker") for _ in range(2))
        killed.kill()
        orphan.parent().kill()
        orphan.resume()
        self.assertIn("runs again", self.assert_matches_local_run(sweep))

    def test_shards_avoid_broken_workers(self):
        self.install("exit 1", workers=3)
        self.assertIn("runs again", self.assert_matches_local_run(self.submit(*SWEEP)))

    def test_it_gives_up_if_all_workers_are_broken_and_one_machine_continues(self):
        self.install("echo no disk >&2; exit 3", workers=4)
        self.assertRegex(self.wait_for_exit(self.submit(*SWEEP), 3), "failed 5 times.*no disk")
        self.assert_matches_local_run(self.start("--resume", self.out))

    def test_versions_must_agree(self):
        self.install(
            f"""sed -i 's/"version": "/&9/' "$2/round.json"; exec '{PROGRAM}' "$@" """, workers=4
        )
        self.assertIn("install the same version", self.wait_for_exit(self.submit(*SWEEP), 2))

    def test_python_starts_a_local_cluster(self):
        local, remote = (
            isrlab.sweep("broker-killed", seeds=2, **options)
            for options in ({}, {"on": "dask", "tasks": 1})
        )
        self.assertEqual(digests(remote.folder), digests(local.folder))
