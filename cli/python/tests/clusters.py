"""Starts a real Dask cluster on this machine."""

import logging
import time
from pathlib import Path

import psutil


def wait_for(condition, description, seconds=180):
    deadline = time.monotonic() + seconds
    while not (found := condition()):
        if time.monotonic() > deadline:
            raise TimeoutError(f"waited {seconds} s for {description}")
        time.sleep(0.05)
    return found


def workers_in(folder):
    """Returns the `isrlab worker` processes that write below a folder."""
    commands = (
        (process, process.info["cmdline"] or []) for process in psutil.process_iter(["cmdline"])
    )
    return [
        process
        for process, arguments in commands
        if arguments[1:2] == ["worker"] and Path(arguments[-1]).is_relative_to(folder)
    ]


def dask(folder):
    from distributed import LocalCluster

    # The scheduler logs every client and worker that a test ends.
    logging.disable()
    local_only = {
        "host": "127.0.0.1",
        "dashboard_address": "127.0.0.1:0",
        "silence_logs": logging.CRITICAL,
    }
    return LocalCluster(
        n_workers=4, threads_per_worker=1, local_directory=str(folder), **local_only
    )
