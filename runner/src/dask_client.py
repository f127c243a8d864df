"""Runs parts as Dask tasks. dask.rs starts this script and reads its messages.

The arguments are the text of this script, and the arguments of `main` as JSON.
"""

import sys

# Files in the user's folder must not shadow modules.
if __name__ == "__main__":
    sys.path = [folder for folder in sys.path if folder]

# ruff: noqa: E402
import collections
import contextlib
import json
import logging
import os
import queue
import random
import shutil
import subprocess
import sysconfig
import tempfile
import threading
import time

ATTEMPTS = 5
# Without a pause, a broken worker would take most of the parts.
PAUSE_AFTER_FAILURE_S = 0.3
# The time between two requests for the list of workers.
WATCH_INTERVAL_S = 1
# The exit codes of isrlab for invalid input and for a panic.
REFUSED, PANICKED = 2, 5

# A worker gets this script as text. Dask would send a function as byte code, which crashes another version of Python.
TASK = "exec(job['script']) or run_part(job['program'], job['plan'], part)"


def run_part(program, plan, part):
    """Runs on a worker. Returns its address, the exit code, the continued part or `None`, and its messages."""
    from distributed import get_worker

    worker = get_worker()
    try:
        code, output, messages = call_isrlab(worker, find_isrlab(program), plan + part)
    except OSError as error:
        code, output, messages = None, "", f"cannot run isrlab: {error}"

    # A script that wraps the program may print lines of its own.
    continued = None
    for line in output.split("\n"):
        with contextlib.suppress(ValueError, LookupError, TypeError):
            candidate = json.loads(line)
            if code == 0 and candidate["number"] == json.loads(part)["number"]:
                continued = candidate
    if continued is None:
        messages = messages or f"isrlab ended with status {code}, and returned no part"
        time.sleep(PAUSE_AFTER_FAILURE_S)
    return worker.address, code, continued, messages


def find_isrlab(clients_program):
    candidates = [
        os.environ.get("ISRLAB", ""),
        clients_program,
        os.path.join(sysconfig.get_path("scripts"), "isrlab"),
        os.path.join(
            sysconfig.get_path("scripts", sysconfig.get_preferred_scheme("user")), "isrlab"
        ),
        "isrlab",
    ]
    program = next(filter(None, map(shutil.which, candidates)), None)
    if program is None:
        raise FileNotFoundError("it is not installed; install it there, or set ISRLAB to its path")
    return program


def call_isrlab(worker, program, request):
    """Returns the exit code, the standard output and the standard error of `isrlab worker`."""
    task = worker.state.tasks[worker.get_current_task()]
    with (
        tempfile.TemporaryFile(dir=worker.local_directory) as stdout,
        tempfile.TemporaryFile(dir=worker.local_directory) as stderr,
    ):
        # The input stays open. It closes if this worker dies, and that ends the process.
        with (
            contextlib.suppress(BrokenPipeError),
            subprocess.Popen(
                [program, "worker"], stdin=subprocess.PIPE, stdout=stdout, stderr=stderr
            ) as process,
        ):
            process.stdin.write(request)
            process.stdin.flush()
            while process.poll() is None:
                with contextlib.suppress(subprocess.TimeoutExpired):
                    process.wait(timeout=0.2)
                # Dask does not stop a task that has started.
                if task.state == "cancelled":
                    process.kill()

        code = process.wait()
        stdout.seek(0)
        stderr.seek(0)
        output, messages = (file.read().decode(errors="replace") for file in (stdout, stderr))
    return code, output, " ".join(messages.split()).removeprefix("error: ")


# A part on Dask. It may run only on `workers`, or anywhere if there are none.
Attempt = collections.namedtuple("Attempt", ["part", "failures", "workers"])


class Dispatcher:
    """Submits parts, and repeats each failed one on the workers that have failed least."""

    def __init__(self, client, program):
        self.client = client
        self.program = program
        self.plan = None
        # The future of what all parts of the plan need.
        self.job = None
        # The attempt of each future that has not been collected yet.
        self.attempts = {}
        self.finished = queue.Queue()
        # The failures of each worker since its latest success.
        self.strikes = collections.Counter()
        # The workers that have continued a part.
        self.proven = set()
        self.notes = set()
        self.is_closed = threading.Event()

    def serve(self):
        """A line of input is a plan, or a part of the latest plan. Each part is printed when a worker has continued it."""
        self.client.subscribe_topic("all", self.note_death)
        for loop in (self.collect, self.watch):
            threading.Thread(target=self.report_errors, args=[loop], daemon=True).start()

        for line in sys.stdin.buffer:
            if line.startswith(b"plan "):
                self.plan, self.job = line.removeprefix(b"plan "), None
            else:
                self.submit(Attempt(line, 0, []))
        self.is_closed.set()
        # Otherwise the scheduler logs that it cannot send this client the event of its own end.
        with contextlib.suppress(Exception):
            self.client.unsubscribe_topic("all")

    def report_errors(self, loop):
        try:
            loop()
        except BaseException as error:
            emit(failed=f"--on dask: {type(error).__name__}: {error}")

    def submit(self, attempt):
        workers = attempt.workers or None
        # As a task, the plan is sent once, and Dask can restore it after a worker has died.
        if self.job is None or self.job.status == "error":
            job = {"script": sys.argv[1], "program": self.program, "plan": self.plan}
            self.job = self.client.submit(
                dict, **job, pure=False, workers=workers, allow_other_workers=bool(workers)
            )

        # A repeated part goes first, so that an error of the plan ends the command soon.
        future = self.client.submit(
            eval,
            TASK,
            {"job": self.job, "part": attempt.part},
            key=f"isrlab-{random.getrandbits(128):032x}",
            workers=workers,
            priority=attempt.failures + bool(workers),
        )
        self.attempts[future] = attempt
        future.add_done_callback(self.finished.put)

    def collect(self):
        """Prints or repeats each part that comes back."""
        from distributed import KilledWorker

        while True:
            future = self.finished.get()
            attempt = self.attempts.pop(future)
            code = part = None
            # The part itself may be what kills workers, so that always uses up an attempt.
            has_killed = False
            try:
                worker, code, part, message = future.result()
            except KilledWorker as error:
                worker, message, has_killed = error.last_worker.address, "the worker died", True
            except Exception as error:
                # Dask does not say where a task has failed.
                worker = attempt.workers[0] if len(attempt.workers) == 1 else None
                has_killed = future.cancelled()
                message = "the worker has left" if has_killed else repr(error)
            future.release()

            if part is None:
                self.repeat(attempt, worker, code, message, has_killed)
                continue
            del self.strikes[worker]
            self.proven.add(worker)
            if message:
                self.note(f"the Dask worker {worker} works, but warns: {message}", topic=worker)
            emit(part=part)

    def repeat(self, attempt, worker, code, message, has_killed):
        """Submits a failed part again, or ends the command. `worker` is `None` if it is unknown."""
        self.strikes[worker] += 1
        present = list(self.client.nthreads())
        fewest = min((self.strikes[other] for other in present), default=0)
        best = [other for other in present if self.strikes[other] == fewest]

        # A worker that has never worked says nothing about the part, as long as another one may work.
        is_proven, is_none_left = worker in self.proven, fewest > 0
        failures = attempt.failures + (is_proven or is_none_left or has_killed)
        ending = "refused" if code == REFUSED else "failed"
        if is_proven and code in (REFUSED, PANICKED):
            return emit(**{ending: f"{message} (worker {worker})"})
        if failures == ATTEMPTS:
            state = "no working Dask worker is left; " if is_none_left else ""
            place = worker or "an unknown worker"
            reason = f"{state}a part failed {ATTEMPTS} times, the last time on {place}: {message}"
            return emit(**{ending: reason})

        if worker is not None:
            self.note(f"a part failed on the Dask worker {worker} and runs again: {message}")
        elif best:
            # If it fails again, this shows where.
            best = [random.choice(best)]
        self.submit(Attempt(attempt.part, failures, best))

    def watch(self):
        """Says when there is no worker, and takes back the parts that wait for workers that have left."""
        had_workers = True
        while not self.is_closed.wait(WATCH_INTERVAL_S):
            # The list of workers must be the newer one of the two.
            attempts = self.attempts.copy()
            present = set(self.client.nthreads())
            if had_workers and not present:
                self.notes.discard("none")
                state = (
                    "no Dask worker is left"
                    if self.proven or self.notes
                    else "the Dask scheduler has no workers yet"
                )
                self.note(f"{state}; the command waits for a worker", topic="none")
            had_workers = bool(present)

            for future, attempt in attempts.items():
                if (
                    present
                    and attempt.workers
                    and present.isdisjoint(attempt.workers)
                    and not future.done()
                ):
                    future.cancel()

    def note_death(self, event):
        """Handles an event of the scheduler. Dask itself repeats the tasks of a worker that dies."""
        _, details = event
        if details.get("action") == "remove-worker" and details.get("processing-tasks"):
            self.note(
                f"the Dask worker {details['worker']} has died or left; other workers get its parts"
            )

    def note(self, text, topic=None):
        """Prints the first note on each topic. The Python package shows it immediately if it has the word Dask."""
        if (topic or text) not in self.notes and not self.is_closed.is_set():
            self.notes.add(topic or text)
            sys.stderr.write(f"note: {text}\n")


def connect(stack, scheduler, workers):
    from distributed import Client, LocalCluster

    if scheduler is None:
        # Python starts each worker with the working folder on its path.
        empty = stack.enter_context(tempfile.TemporaryDirectory(ignore_cleanup_errors=True))
        stack.callback(os.chdir, os.getcwd())
        os.chdir(empty)
        local_only = {
            "host": "127.0.0.1",
            "dashboard_address": "127.0.0.1:0",
            "scheduler_kwargs": {"dashboard": False},
        }
        cluster = LocalCluster(
            n_workers=workers,
            threads_per_worker=1,
            silence_logs=logging.CRITICAL,
            **local_only,
        )
        scheduler = stack.enter_context(cluster)
    return stack.enter_context(Client(scheduler))


def main(scheduler, workers, program):
    with contextlib.ExitStack() as stack:
        try:
            client = connect(stack, scheduler, workers)
        except ImportError:
            emit(
                refused=f'--on dask: {sys.executable} has no Dask; run pip install "dask[distributed]", or set ISRLAB_PYTHON'
            )
            return
        except Exception as error:
            emit(refused=f"--on dask: cannot use {scheduler or 'a local cluster'}: {error}")
            return
        emit(connected=None)
        # At the end of the input the client closes, which cancels its tasks.
        Dispatcher(client, program).serve()
        logging.disable()


def emit(**message):
    with contextlib.suppress(BrokenPipeError), open(1, "wb", closefd=False) as out:
        out.write(json.dumps(message).encode() + b"\n")


if __name__ == "__main__":
    main(**json.loads(sys.argv[2]))
