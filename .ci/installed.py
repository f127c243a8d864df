"""installed.py PROGRAM: runs every subcommand of isrlab in an empty folder and environment."""

import os
import re
import socket
import subprocess
import sys
import tempfile
import urllib.request
from pathlib import Path

LOG_LINE = (
    "[2017-08-01 12:00:00,000] INFO Partition [orders,2] on broker 1: "
    "Shrinking ISR from 1,2 to 1 (kafka.cluster.Partition)\n"
)

# The arguments, the exit code, and a pattern in the output.
COMMANDS = [
    ("list", 0, "kafka-4485"),
    ("init", 0, "mine.toml"),
    ("show gc-pause", 0, r"\[\[fault\]\]"),
    ("schema", 0, "min.insync.replicas"),
    ("completions bash", 0, "complete -F"),
    ("replay kafka-4485", 0, "report.html"),
    ("sweep broker-killed --seeds 2", 0, "report.html"),
    ("worst mine.toml --seeds 1 --set fuzz.kinds=crash", 0, "a broker crashes"),
    ("trace kafka-4485 --around isr-shrink", 0, "isr-shrink"),
    ("fuzz broker-killed --profile kafka-4.4 --seeds 2 --no-shrink", 0, "report.html"),
    ("shrink removed-replica-elected --out small.toml", 0, "small.toml"),
    ("validate small.toml", 0, "small.toml"),
    ("replay small.toml", 1, "lost"),
    ("check timestamps --profile proposed-3026 --records 1", 0, "states"),
    ("logs --verbose -", 0, "orders-2"),
    # It must say what is missing. `.ci/full brokers` runs it with Java.
    ("reproduce forgotten-proposal --kafka 4.4.0", 2, "install a Java|Linux"),
]

# The arguments, and a text in the first page.
SERVERS = [("play", "isrlab play"), ("explore timestamps --records 1", "Stateright")]


def start(arguments):
    print("isrlab", arguments, flush=True)
    # Without a PATH, the system would search its default one. Windows needs SYSTEMROOT for sockets.
    environment = {"PATH": folder, "TMP": folder, "SYSTEMROOT": os.environ.get("SYSTEMROOT", "")}
    return subprocess.Popen(
        [program, *arguments.split()],
        cwd=folder,
        env=environment,
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        encoding="utf-8",
    )


def run(arguments, code, pattern):
    process = start(arguments)
    output, _ = process.communicate(LOG_LINE)
    assert process.returncode == code, f"exit code {process.returncode}, not {code}:\n{output}"
    assert re.search(pattern, output), f"{pattern!r} is missing:\n{output}"
    return output


def first_page(arguments):
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    without_proxy = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with start(f"{arguments} --port {port}") as server:
        try:
            output = ""
            for line in server.stdout:
                output += line
                if url := re.search(r"http://127\S+", line):
                    return without_proxy.open(url[0], timeout=60).read().decode()
            raise AssertionError(f"the server did not start:\n{output}")
        finally:
            server.kill()


program = Path(sys.argv[1]).absolute()
with tempfile.TemporaryDirectory() as folder:
    listed = set(re.findall(r"^  ([a-z][a-z-]*)  ", run("--help", 0, "Usage"), re.MULTILINE))
    tested = {arguments.split()[0] for arguments, *_ in COMMANDS + SERVERS}
    assert listed == tested, f"--help and this script differ in {listed ^ tested}"
    for command in COMMANDS:
        run(*command)
    for arguments, text in SERVERS:
        assert text in first_page(arguments), f"{text!r} is missing in the page"
