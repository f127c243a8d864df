"""Runs parts as Dask tasks. dask.rs starts this script and reads its messages."""

import sys

# Files in the user's folder must not shadow modules.
sys.path = [folder for folder in sys.path if folder]

# ruff: noqa: E402
import contextlib
import json
import logging
import os
import queue
import shutil
import subprocess
import sysconfig
import tempfile
import threading
import time

ATTEMPTS = 5
# Without a pause, a broken worker would take most of the parts.
PAUSE_AFTER_FAILURE_S = 0.3


def run_part(part, plan, program):
    """Runs on a worker. Returns the exit code, the worker's address, and the part or an error message."""
    from distributed import get_worker

    worker = get_worker()
    candidates = [
        os.environ.get("ISRLAB", ""),
        program,
        os.path.join(sysconfig.get_path("scripts"), "isrlab"),
        "isrlab",
    ]
    program = next(filter(None, map(shutil.which, candidates)), None)
    if program is None:
        time.sleep(PAUSE_AFTER_FAILURE_S)
        return (
            3,
            worker.address,
            "isrlab is not installed; install it there, or set ISRLAB to its path",
        )
    task = worker.state.tasks[worker.get_current_task()]
    with tempfile.TemporaryFile(dir=worker.local_directory) as output:
        # The input stays open. It closes if this worker dies, and that ends the process.
        with (
            contextlib.suppress(BrokenPipeError),
            subprocess.Popen(
                [program, "worker"], stdin=subprocess.PIPE, stdout=output, stderr=output
            ) as process,
        ):
            process.stdin.write(plan + part)
            process.stdin.flush()
            while process.poll() is None:
                with contextlib.suppress(subprocess.TimeoutExpired):
                    process.wait(timeout=0.2)
                # Dask does not stop a task that has started.
                if task.state == "cancelled":
                    process.kill()
        output.seek(0)
        code, text = process.wait(), output.read().decode(errors="replace").strip()
    if code != 0:
        time.sleep(PAUSE_AFTER_FAILURE_S)
    return code, worker.address, text.removeprefix("error: ") or f"isrlab ended with status {code}"


def serve(client, program):
    """A line of input is a plan, or a part of the latest plan. Each part is printed when a worker has continued it."""
    plan = None
    # A worker is a suspect if its latest part failed.
    finished, suspects = queue.Queue(), set()

    def submit(part, failures=0, others=()):
        placement = {"workers": others, "allow_other_workers": True} if others else {}
        future = client.submit(run_part, part, plan, program, pure=False, retries=2, **placement)
        future.add_done_callback(lambda done: finished.put((done, part, failures)))

    def collect():
        future, part, failures = finished.get()
        code, worker, result = future.result()
        future.release()
        if code == 0:
            suspects.discard(worker)
            return emit(part=json.loads(result))
        if code == 2:
            return emit(refused=f"{result} (worker {worker})")
        others = list(set(client.nthreads()) - suspects - {worker})
        # Dask also gives parts to idle suspects. That must not use up the attempts of a part.
        if worker not in suspects or not others:
            failures += 1
            if failures == ATTEMPTS:
                return emit(
                    failed=f"a part failed {ATTEMPTS} times, the last time on {worker}: {result}"
                )
            print(f"note: a part failed on {worker} and runs again: {result}", file=sys.stderr)
        suspects.add(worker)
        submit(part, failures, others)

    def collect_all():
        try:
            while True:
                collect()
        except BaseException as error:
            emit(failed=f"--on dask: {type(error).__name__}: {error}")

    threading.Thread(target=collect_all, daemon=True).start()
    for line in sys.stdin.buffer:
        if line.startswith(b"plan "):
            # As a task, the plan is sent once, and Dask can restore it after a worker has died.
            plan = client.submit(bytes, line.removeprefix(b"plan "))
        else:
            submit(line)


def connect(stack, scheduler, workers):
    from distributed import Client, LocalCluster

    if scheduler is None:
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
        threads = sum(client.nthreads().values())
        if threads == 0:
            print(
                "note: the Dask scheduler has no workers yet; the sweep waits for them",
                file=sys.stderr,
            )
        emit(connected=None)
        # At the end of the input the client closes, which cancels its tasks.
        serve(client, program)
        logging.disable()


def emit(**message):
    with contextlib.suppress(BrokenPipeError), open(1, "wb", closefd=False) as out:
        out.write(json.dumps(message).encode() + b"\n")


main(**json.loads(sys.argv[1]))
