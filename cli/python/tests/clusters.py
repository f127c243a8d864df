"""Starts a real Slurm or Dask cluster on this machine. An installed Slurm is not affected."""

import contextlib
import getpass
import logging
import os
import socket
import subprocess
import tempfile
import time
from pathlib import Path
from unittest import mock

import psutil

NODES = ["n1", "n2"]
PATH = os.environ["PATH"] + ":/usr/sbin"

COMMON_CONF = """
SlurmUser={user}
AuthType=auth/munge
AuthInfo=socket={folder}/munge,cred_expire=10
CommunicationParameters=NoInAddrAny,NoCtldInAddrAny
"""
ACCOUNTING_CONF = """
DbdHost=localhost
DbdPort={ports[0]}
PidFile={folder}/slurmdbd.pid
StorageType=accounting_storage/mysql
StorageHost=localhost
"""
CLUSTER_CONF = """
ClusterName=test
SlurmdUser={user}
SlurmctldHost=localhost
SlurmctldPort={ports[1]}
SlurmctldPidFile={folder}/slurmctld.pid
SlurmdPidFile={folder}/%n.pid
SlurmdSpoolDir={folder}/%n
StateSaveLocation={folder}/state
AccountingStorageType=accounting_storage/slurmdbd
AccountingStoragePort={ports[0]}
AccountingStoragePass={folder}/munge
ProctrackType=proctrack/linuxproc
SelectType=select/cons_tres
SelectTypeParameters=CR_CPU
SchedulerParameters=batch_sched_delay=0,sched_interval=1
SlurmdParameters=config_overrides
ReturnToService=2
NodeName=n1 NodeHostname=localhost Port={ports[2]} CPUs=2
NodeName=n2 NodeHostname=localhost Port={ports[3]} CPUs=2
PartitionName=short Nodes=ALL Default=YES
"""


def wait_for(condition, description, seconds=180):
    deadline = time.monotonic() + seconds
    while not (found := condition()):
        if time.monotonic() > deadline:
            raise TimeoutError(f"waited {seconds} s for {description}")
        time.sleep(0.05)
    return found


def output(*command):
    return subprocess.run(command, capture_output=True, text=True).stdout


def free_ports(count):
    with contextlib.ExitStack() as stack:
        return [
            stack.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1]
            for _ in range(count)
        ]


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


@contextlib.contextmanager
def daemon(*command):
    with (
        tempfile.TemporaryFile("w+") as log,
        subprocess.Popen(command, stdout=log, stderr=log) as process,
    ):
        try:
            yield
        except TimeoutError:
            log.seek(0)
            print(command[0], log.read()[-2000:])
            raise
        finally:
            with contextlib.suppress(psutil.Error):
                for child in psutil.Process(process.pid).children():
                    child.kill()
            process.kill()


def configure(folder):
    folder.chmod(0o755)
    (folder / "database").mkdir()
    values = {"folder": folder, "user": getpass.getuser(), "ports": free_ports(4)}
    files = {
        "slurm.conf": COMMON_CONF + CLUSTER_CONF,
        "slurmdbd.conf": COMMON_CONF + ACCOUNTING_CONF,
        "key": os.urandom(32).hex(),
    }
    for name, text in files.items():
        (folder / name).touch(0o600)
        (folder / name).write_text(text.format(**values))
    return {"PATH": PATH, "SLURM_CONF": f"{folder}/slurm.conf", "MYSQL_UNIX_PORT": f"{folder}/sql"}


@contextlib.contextmanager
def slurm():
    """Runs Slurm with accounting, and two nodes with two CPUs each."""
    with contextlib.ExitStack() as stack:
        enter = stack.enter_context
        folder = Path(enter(tempfile.TemporaryDirectory(ignore_cleanup_errors=True)))
        enter(mock.patch.dict(os.environ, configure(folder)))
        files = [f"--{name}-file={folder}/{name}" for name in ("key", "pid", "seed")]
        enter(daemon("munged", "--foreground", "--force", f"--socket={folder}/munge", *files))
        local_only = [
            "--no-defaults",
            "--skip-networking",
            "--skip-grant-tables",
            f"--user={getpass.getuser()}",
        ]
        enter(
            daemon(
                "mariadbd", *local_only, f"--datadir={folder}/database", f"--socket={folder}/sql"
            )
        )
        wait_for(
            lambda: (folder / "sql").exists() and (folder / "munge").exists(),
            "MariaDB and munge",
            60,
        )
        enter(daemon("slurmdbd", "-D"))
        wait_for(lambda: "Cluster" in output("sacctmgr", "list", "cluster"), "slurmdbd", 60)
        enter(daemon("slurmctld", "-D"))
        for node in NODES:
            enter(daemon("slurmd", "-D", "-N", node))
        wait_for(
            lambda: output("sinfo", "--noheader", "--format=%D %T") == "2 idle\n", "the nodes", 60
        )
        stack.callback(cancel_jobs)
        yield


def cancel_jobs():
    wait_for(
        lambda: not output("scancel", "--partition=short") + output("squeue", "--noheader"),
        "the end of all jobs",
    )


def dask(folder, workers=4):
    from distributed import LocalCluster

    # The scheduler logs every client and worker that a test ends.
    logging.disable()
    local_only = {
        "host": "127.0.0.1",
        "dashboard_address": "127.0.0.1:0",
        "silence_logs": logging.CRITICAL,
    }
    return LocalCluster(
        n_workers=workers, threads_per_worker=1, local_directory=str(folder), **local_only
    )
