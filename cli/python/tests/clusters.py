"""Starts a real Dask cluster on this machine."""

import contextlib
import logging
import time

import psutil


def wait_for(condition, description, seconds=180):
    deadline = time.monotonic() + seconds
    while not (found := condition()):
        if time.monotonic() > deadline:
            raise TimeoutError(f"waited {seconds} s for {description}")
        time.sleep(0.05)
    return found


def workers_in(folder):
    """Returns the `isrlab worker` processes of the cluster in a folder, including orphans."""
    return [
        process
        for process in psutil.process_iter(["cmdline"])
        if (process.info["cmdline"] or [])[1:] == ["worker"] and _folder(process) == str(folder)
    ]


def _folder(process):
    with contextlib.suppress(psutil.Error):
        return process.environ().get("TEST_CLUSTER")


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
        n_workers=4,
        threads_per_worker=1,
        local_directory=str(folder),
        env={"TEST_CLUSTER": str(folder)},
        **local_only,
    )
