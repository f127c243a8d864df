"""Measures sweeps on Slurm and Dask, and simulates larger clusters.

It needs an idle machine; see docs/guides/clusters.md.
"""

import heapq
import itertools
import json
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import clusters
import isrlab
import psutil
from distributed import get_task_stream

PROGRAM = isrlab._program()
CLIENT = Path(__file__).resolve().parents[3] / "runner/src/remote/dask_client.py"
CELLS = 256
WORK_S = 6
LARGE_SEEDS = 10_000
SHORT = "--duration=50ms"
TINY_SHARDS = CELLS


def sweep(seeds, *options):
    return [
        PROGRAM,
        "sweep",
        "flapping-map",
        f"--seeds={seeds}",
        "--out=out",
        "--restart",
        "--quiet",
        *options,
    ]


def timed(command, watch=lambda: None):
    started = time.monotonic()
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE) as process:
        watch()
        errors = process.stderr.read()
    # With few seeds, a finished sweep is inconclusive (3).
    assert process.returncode in (0, 3) and b"error: " not in errors, errors
    return time.monotonic() - started


def cpu_s():
    """CPU time of the commands that have ended. A busy machine changes it less than the wall time."""
    return os.times().children_user + os.times().children_system


def cost_of_worker(folder):
    before = cpu_s()
    timed([PROGRAM, "worker", folder])
    return cpu_s() - before


def new_round(seeds, *options, size=None):
    """Creates a round without jobs. With `size`, every shard has that many runs."""
    timed(sweep(seeds, "--on=slurm", "--sbatch=--hold", "--detach", *options))
    clusters.cancel_jobs()
    (file,) = Path("out").glob("*/*/round.json")
    spec = json.loads(file.read_text())
    if size:
        spec["shards"] = [
            {"start": start, "end": start + size} for start in range(0, CELLS * seeds, size)
        ]
        file.write_text(json.dumps(spec))
    return file.parent, spec["shards"]


def cost_of_cells(seeds=4):
    """CPU seconds per run in each cell, measured independently of isrlab's own estimate."""
    folder, shards = new_round(seeds, size=seeds)
    ends = [time.time()]
    total_s = cost_of_worker(folder)
    ends += [(folder / f"{shard['start']}.jsonl").stat().st_mtime for shard in shards]
    return [
        (end - start) / (ends[-1] - ends[0]) * total_s / seeds
        for start, end in itertools.pairwise(ends)
    ]


def cost_of_steps(seeds, size):
    """CPU seconds for the worker, the data set and the merge, with runs that cost almost nothing."""
    work_s = cost_of_worker(new_round(seeds, SHORT, "--dataset", size=size)[0])
    command = [PROGRAM, "sweep", "--resume=out", "--on=slurm", "--dataset", "--threads=1"]
    before = cpu_s()
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE) as process:
        assert b"is ready" in process.stderr.readline()
        publish_s = sum(psutil.Process(process.pid).cpu_times()[:2])
    return work_s, publish_s, cpu_s() - before - publish_s


def cost_of_dask_shard(cluster):
    folder, shards = new_round(TINY_SHARDS // CELLS, SHORT, "--dataset", size=1)
    settings = json.dumps({"scheduler": cluster.scheduler_address, "tasks": 1, "program": PROGRAM})
    command = [sys.executable, "-c", CLIENT.read_text(), settings]
    with subprocess.Popen(
        command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
    ) as client:
        client.stdout.readline()
        started = time.monotonic()
        print(json.dumps(str(folder)), file=client.stdin, flush=True)
        assert all("count" in client.stdout.readline() for _ in shards)
        return (time.monotonic() - started) / len(shards)


def on_slurm(seeds, count):
    """The time of the command, and the time at which each worker ended."""
    ends = []

    def watch():
        clusters.wait_for(lambda: len(clusters.workers_in(Path.cwd())) == count, "all workers", 30)
        workers = clusters.workers_in(Path.cwd())
        while workers:
            workers = psutil.wait_procs(workers, 0.02, lambda _: ends.append(time.monotonic()))[1]

    return timed(sweep(seeds, "--on=slurm", f"--tasks={count}"), watch=watch), ends


def on_dask(seeds, count, cluster):
    cluster.scale(count)
    with cluster.get_client() as client:
        client.wait_for_workers(count)
        with get_task_stream(client) as tasks:
            seconds = timed(sweep(seeds, "--on=dask", "--scheduler", cluster.scheduler_address))
    return seconds, {task["worker"]: task["startstops"][-1]["stop"] for task in tasks.data}.values()


def print_efficiency(seeds, cluster):
    single_thread_s = timed(sweep(seeds, "--threads=1"))
    print(
        f"\n{CELLS * seeds} runs take {single_thread_s:.1f} s on one thread. This machine has {os.cpu_count()} cores.\n"
    )
    print(
        "| engine | workers | time | efficiency | longest wait at the end |\n|---|---|---|---|---|"
    )
    for engine in ("Slurm", "Dask"):
        for count in (1, 2, 4):
            seconds, ends = (
                on_slurm(seeds, count) if engine == "Slurm" else on_dask(seeds, count, cluster)
            )
            efficiency = single_thread_s / seconds / min(count, os.cpu_count())
            print(
                f"| {engine} | {count} | {seconds:.1f} s | {efficiency:.2f} | {(max(ends) - min(ends)) / seconds:.1%} |"
            )


def print_simulation(run_s, shard_s, publish_s, merge_s):
    """Simulates large clusters with isrlab's real shards. Each idle worker takes the next one."""
    total_s = sum(run_s) * LARGE_SEEDS
    print(f"\nSimulated: {CELLS * LARGE_SEEDS} runs, {total_s:.0f} s on one core.")
    print(f"The merge takes as long as the runs with {total_s / merge_s:.0f} workers.\n")
    print(
        "| workers | shards | runs | longest wait at the end | then the merge | or the data set |\n|---|---|---|---|---|---|"
    )
    for count in (100, 1000):
        shards, free = new_round(LARGE_SEEDS, f"--tasks={count}")[1], [0.0] * count
        for shard in shards:
            seconds = sum(run_s[run // LARGE_SEEDS] for run in range(shard["start"], shard["end"]))
            heapq.heapreplace(free, free[0] + shard_s + seconds)
        end, dataset_s = max(free), publish_s * len(shards)
        print(
            f"| {count} | {len(shards)} | {end:.1f} s | {1 - free[0] / end:.1%} | {merge_s:.1f} s | {dataset_s:.1f} s |"
        )


def main(cluster):
    run_s = cost_of_cells()
    work_s, publish_s, small_merge_s = cost_of_steps(10, size=1)
    shard_s, publish_s = work_s / (10 * CELLS), publish_s / (10 * CELLS)
    merge_s = (cost_of_steps(510, size=510)[2] - small_merge_s) / (500 * CELLS)
    print(
        f"A run takes {min(run_s) * 1e3:.1f} to {max(run_s) * 1e3:.1f} ms, and merging it {merge_s * 1e6:.0f} µs."
    )
    print(
        f"Overhead per shard: Slurm {shard_s * 1e3:.1f} ms, Dask {cost_of_dask_shard(cluster) * 1e3:.1f} ms."
    )
    print_simulation(run_s, shard_s, publish_s, small_merge_s + merge_s * CELLS * LARGE_SEEDS)
    print_efficiency(round(WORK_S / sum(run_s)), cluster)


if __name__ == "__main__":
    with (
        tempfile.TemporaryDirectory() as work_dir,
        clusters.slurm(),
        clusters.dask(work_dir, workers=1) as one_worker,
    ):
        os.chdir(work_dir)
        main(one_worker)
