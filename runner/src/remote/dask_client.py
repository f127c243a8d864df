"""Runs the shards of one round as Dask tasks. dask.rs starts this script and reads its messages."""

import sys

# Files in the user's folder must not shadow modules.
sys.path = [folder for folder in sys.path if folder]

# ruff: noqa: E402
import contextlib
import json
import logging
import os
import shutil
import subprocess
import sysconfig
import tempfile
import threading
import time
import zlib
from pathlib import Path

ATTEMPTS = 5
# Without a pause, a broken worker would take most of the shards.
PAUSE_AFTER_FAILURE_S = 0.3


def run_shard(shard, spec, program):
    """Runs on a worker. Returns the exit code, the worker's address, and the journal or an error message."""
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
    with tempfile.TemporaryDirectory(dir=worker.local_directory) as folder:
        Path(folder, "round.json").write_text(json.dumps({**spec, "shards": [shard]}))
        code, error = run_until_cancelled([program, "worker", folder], task)
        if code != 0:
            time.sleep(PAUSE_AFTER_FAILURE_S)
            return (
                code,
                worker.address,
                error.strip().removeprefix("error: ") or f"isrlab ended with status {code}",
            )
        return 0, worker.address, zlib.compress(journal_path(folder, shard).read_bytes(), 1)


def run_until_cancelled(command, task):
    # The pipe closes if this worker dies, and that ends the process.
    read, write = os.pipe()
    with (
        open(read),
        open(write, "w"),
        subprocess.Popen(command, stdin=read, stderr=subprocess.PIPE) as process,
    ):
        while True:
            try:
                error = process.communicate(timeout=0.2)[1]
                return process.returncode, error.decode(errors="replace")
            except subprocess.TimeoutExpired:
                # Dask does not stop a task that has started.
                if task.state == "cancelled":
                    process.kill()


def journal_path(folder, shard):
    return Path(folder, f"{shard['start']}.jsonl")


def run_round(client, folder, program):
    from distributed import as_completed

    spec = json.loads((folder / "round.json").read_bytes())
    shards = spec.pop("shards")
    # As a task, the spec is sent once, and Dask can restore it after a worker has died.
    spec = client.submit(json.loads, json.dumps(spec))
    # A worker is a suspect if its latest shard failed.
    running, attempts, suspects = as_completed(), {}, set()

    def submit(index, failures=0, others=()):
        placement = {"workers": others, "allow_other_workers": True} if others else {}
        future = client.submit(
            run_shard,
            shards[index],
            spec,
            program,
            pure=False,
            priority=-index,
            retries=2,
            **placement,
        )
        attempts[future.key] = index, failures
        running.add(future)

    for index in range(len(shards)):
        submit(index)
    for future in running:
        index, failures = attempts.pop(future.key)
        code, worker, result = future.result()
        future.release()
        if code == 0:
            suspects.discard(worker)
            journal_path(folder, shards[index]).write_bytes(zlib.decompress(result))
            emit(count=shards[index]["end"] - shards[index]["start"])
        elif code == 2:
            return emit(refused=f"{result} (worker {worker})")
        else:
            others = list(set(client.nthreads()) - suspects - {worker})
            # Dask also gives shards to idle suspects. That must not use up the attempts of a shard.
            if worker not in suspects or not others:
                failures += 1
                if failures == ATTEMPTS:
                    return emit(
                        failed=f"a shard failed {ATTEMPTS} times, the last time on {worker}: {result}"
                    )
                print(f"note: a shard failed on {worker} and runs again: {result}", file=sys.stderr)
            suspects.add(worker)
            submit(index, failures, others)


def connect(stack, scheduler, tasks):
    from dask.system import CPU_COUNT
    from distributed import Client, LocalCluster

    if scheduler is None:
        local_only = {
            "host": "127.0.0.1",
            "dashboard_address": "127.0.0.1:0",
            "scheduler_kwargs": {"dashboard": False},
        }
        cluster = LocalCluster(
            n_workers=tasks or CPU_COUNT,
            threads_per_worker=1,
            silence_logs=logging.CRITICAL,
            **local_only,
        )
        scheduler = stack.enter_context(cluster)
    return stack.enter_context(Client(scheduler))


def main(scheduler, tasks, program):
    with contextlib.ExitStack() as stack:
        try:
            client = connect(stack, scheduler, tasks)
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
        emit(count=tasks or threads)
        # The only line of input names the round. At the end of the input the client closes, which cancels its tasks.
        for line in sys.stdin.buffer:
            threading.Thread(
                target=try_round, args=[client, Path(json.loads(line)), program], daemon=True
            ).start()
        logging.disable()


def try_round(client, folder, program):
    try:
        run_round(client, folder, program)
    except BaseException as error:
        emit(failed=f"--on dask: {type(error).__name__}: {error}")


def emit(**message):
    with contextlib.suppress(BrokenPipeError):
        os.write(1, json.dumps(message).encode() + b"\n")


main(**json.loads(sys.argv[1]))
