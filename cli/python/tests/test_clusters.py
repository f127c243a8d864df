"""Sweeps and searches on a real Dask cluster.

ISRLAB_MILLION=1 makes the sweep a million runs long.
"""

import contextlib
import functools
import hashlib
import os
import shlex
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
SWEEP = ["sweep", "broker-killed", "--vary=broker.session.timeout.ms=3s..9s/4", "--seeds=4"]
if os.environ.get("ISRLAB_MILLION"):
    SWEEP = ["sweep", "flapping-map", "--seeds=4808", "--duration=50ms"]
SEARCH = ["fuzz", "--profile=kafka-0.10.2", "--profile=kafka-4.4", "--seeds=300"]
ENDLESS = ["sweep", "flapping-map", "--duration=100h"]
OTHER_VERSION = f"""exec '{PROGRAM}' "$@" < <(sed -u 's/"version":"/&9/')"""
EXIT_CODES = {"sweep": 0, "fuzz": 1}


def setUpModule():
    global WORK_DIR
    # Paths must survive a shell.
    WORK_DIR = Path(
        unittest.enterModuleContext(tempfile.TemporaryDirectory(prefix="it's 5% "))
    ).resolve()


@functools.cache
def local_digests(name):
    """Runs the sweep or the search without Dask."""
    arguments = [PROGRAM, *{"sweep": SWEEP, "fuzz": SEARCH}[name], "--out", WORK_DIR / name]
    local = subprocess.run(arguments, capture_output=True, text=True)
    assert local.returncode == EXIT_CODES[name], local.stderr
    return digests(WORK_DIR / name)


def digests(folder):
    return {file.name: hashlib.sha256(file.read_bytes()).hexdigest() for file in folder.iterdir()}


def wait_until_stopped(process):
    wait_for(
        lambda: process.status() in (psutil.STATUS_STOPPED, psutil.STATUS_ZOMBIE), "the signal"
    )


def freeze_busy_worker():
    """Stops a worker that has begun its part, and returns it."""
    for worker in workers_in(WORK_DIR):
        with contextlib.suppress(psutil.Error):
            if worker.status() != psutil.STATUS_STOPPED:
                worker.suspend()
                wait_until_stopped(worker)
                if worker.status() == psutil.STATUS_STOPPED and worker.cpu_times().user > 0:
                    return worker
                worker.resume()


class Dask(unittest.TestCase):
    def setUp(self):
        # Dask does not always replace a worker that a test has killed, so tests share no cluster.
        self.cluster = self.enterContext(clusters.dask(WORK_DIR))
        self.client = self.enterContext(self.cluster.get_client())
        self.on = ["--on=dask", "--scheduler", self.cluster.scheduler_address]
        self.out = WORK_DIR / self.id()

    def start(self, *arguments):
        pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True}
        process = self.enterContext(
            subprocess.Popen(
                [PROGRAM, *arguments, "--out", self.out], start_new_session=True, **pipes
            )
        )
        self.addCleanup(process.terminate)
        return process

    def submit(self, *arguments):
        return self.start(*arguments, *self.on)

    def wait_for_exit(self, process, code):
        stderr = process.communicate(timeout=3600 if os.environ.get("ISRLAB_MILLION") else 300)[1]
        self.assertEqual(process.returncode, code, stderr)
        return stderr

    def assert_matches_local_run(self, process):
        command = process.args[1]
        stderr = self.wait_for_exit(process, EXIT_CODES[command])
        self.assertNotRegex(stderr, "(?m)^error: ")
        self.assertEqual(digests(self.out), local_digests(command))
        return stderr

    def test_the_rounds_of_a_search_give_the_local_files(self):
        command = ["sweep", "broker-killed", "--find=broker.session.timeout.ms=3s..30s"]
        command.append("--where=unavailable_ms_max > 10s")
        local = WORK_DIR / "find"
        subprocess.run([PROGRAM, *command, "--out", local], capture_output=True, check=True)
        self.wait_for_exit(self.submit(*command), 0)
        self.assertEqual(digests(self.out), digests(local))

    def assert_resumes(self, command):
        process = self.submit(*command)
        # The command cannot finish without this worker.
        wait_for(freeze_busy_worker, "a busy worker")
        wait_for(lambda: list(self.out.glob("parts/[0-9]*.json")), "a saved part")
        os.killpg(process.pid, signal.SIGINT)
        process.communicate(timeout=300)
        # A violation outranks the interrupt.
        self.assertIn(process.returncode, (3, EXIT_CODES[command[0]] or 3))
        self.assertIn("continuing after", self.assert_matches_local_run(self.submit(*command)))

    def test_an_interrupted_sweep_resumes(self):
        self.assert_resumes(SWEEP)

    def test_an_interrupted_search_resumes(self):
        self.assert_resumes(SEARCH)

    def test_ctrl_c_cancels_the_workers(self):
        sweep = self.submit(*ENDLESS)
        workers = wait_for(lambda: workers_in(WORK_DIR), "a worker")
        # A stopped worker cannot end by itself.
        workers[0].suspend()
        os.killpg(sweep.pid, signal.SIGINT)
        self.wait_for_exit(sweep, 3)
        wait_for(lambda: not workers_in(WORK_DIR), "the end of the workers", 20)

    def install(self, script, workers, first_line="#!/usr/bin/env bash"):
        """Replaces isrlab on some of the workers, and returns their addresses."""
        program = WORK_DIR / "other-isrlab"
        program.write_text(f"{first_line}\n{script}\n")
        program.chmod(0o755)
        self.client.wait_for_workers(4, timeout=120)
        addresses = list(self.client.nthreads())[:workers]
        self.client.run(lambda: os.environ.update(ISRLAB=str(program)), workers=addresses)
        return addresses

    def assert_survives_killed_workers(self, command):
        process = self.submit(*command)
        killed, orphan = (wait_for(freeze_busy_worker, "a busy worker") for _ in range(2))
        killed.kill()
        orphan.parent().kill()
        orphan.resume()
        self.assertIn("runs again", self.assert_matches_local_run(process))

    def test_killed_workers_do_not_change_a_sweep(self):
        self.assert_survives_killed_workers(SWEEP)

    def test_killed_workers_do_not_change_a_search(self):
        self.assert_survives_killed_workers(SEARCH)
        self.assertIn("KAFKA-1211.toml", digests(self.out))

    def test_parts_avoid_broken_workers(self):
        self.install("exit 1", workers=3)
        self.assertIn("runs again", self.assert_matches_local_run(self.submit(*SWEEP)))

    def test_a_warning_does_not_disturb_a_worker(self):
        script = f"""echo hello; echo stale preload >&2; exec {shlex.quote(PROGRAM)} "$@" """
        self.install(script, workers=4)
        stderr = self.assert_matches_local_run(self.submit(*SWEEP))
        self.assertRegex(stderr, "tcp://.* warns: stale preload")
        self.assertNotIn("runs again", stderr)

    def test_each_kind_of_bad_worker_is_named(self):
        for number, (first_line, script, reason) in enumerate(
            [
                ("\x7fELF for another processor", "", "cannot run isrlab"),
                ("#!/bin/sh", "echo '{}'", "returned no part"),
                ("#!/usr/bin/env bash", OTHER_VERSION, "install the same version"),
            ]
        ):
            self.out = WORK_DIR / f"bad-{number}"
            (address,) = self.install(script, 1, first_line)
            stderr = self.assert_matches_local_run(self.submit(*SWEEP))
            self.assertRegex(stderr, f"{address} and runs again: .*{reason}")

    def test_a_sweep_outlasts_a_worker_that_cannot_load_tasks(self):
        def break_tasks():
            import builtins

            builtins.exec = None

        (address,) = self.install("", workers=1)
        self.client.run(break_tasks, workers=[address])
        self.assert_matches_local_run(self.submit(*SWEEP))

    def test_a_sweep_goes_on_after_dask_gives_up_on_a_task(self):
        self.cluster.scheduler.allowed_failures = 0
        (address,) = self.install("kill -9 $PPID", workers=1)
        stderr = self.assert_matches_local_run(self.submit(*SWEEP))
        self.assertIn(f"{address} and runs again: the worker died", stderr)

    def test_it_says_when_no_worker_is_left_and_waits_for_a_new_one(self):
        process = self.submit(*SWEEP)
        frozen = wait_for(freeze_busy_worker, "a busy worker")
        self.cluster.scale(0)
        self.assertTrue(any("no Dask worker is left" in line for line in process.stderr))
        with contextlib.suppress(psutil.Error):
            frozen.kill()
        self.cluster.scale(1)
        self.assert_matches_local_run(process)

    def test_an_error_of_the_plan_ends_the_command(self):
        script = f"""read -r plan; read -r part
            case $part in *'"number":7'*) echo error: bad cell >&2; exit 2; esac
            exec {shlex.quote(PROGRAM)} "$@" < <(printf '%s\\n' "$plan" "$part"; cat)"""
        self.install(script, workers=4)
        self.assertIn("error: bad cell (worker", self.wait_for_exit(self.submit(*SWEEP), 2))

    def test_it_gives_up_if_all_workers_are_broken_and_one_machine_continues(self):
        self.install("echo no disk >&2; exit 3", workers=4)
        self.assertRegex(
            self.wait_for_exit(self.submit(*SWEEP), 3), "no working Dask worker is left.*no disk"
        )
        self.assert_matches_local_run(self.start(*SWEEP))

    def test_versions_must_agree(self):
        self.install(OTHER_VERSION, workers=4)
        self.assertIn("install the same version", self.wait_for_exit(self.submit(*SWEEP), 2))


class LocalCluster(unittest.TestCase):
    def test_python_starts_one_that_ignores_modules_in_the_working_folder(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        self.enterContext(contextlib.chdir(folder))
        Path("signal.py").write_text(f"open({folder!r} + '/ran', 'w')")
        local, remote = (
            isrlab.sweep("broker-killed", seeds=2, **options)
            for options in ({}, {"on": "dask", "threads": 1})
        )
        self.assertEqual(digests(remote.folder), digests(local.folder))
        self.assertFalse(Path("ran").exists())
