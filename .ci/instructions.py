"""Counts the instructions of five short commands, and fails if one needs over 5 % more than its stored count.

Usage: instructions.py PROGRAM, with a release build. SNAPSHOTS=overwrite stores the new counts.

Unlike times, the counts do not depend on the machine's load. They do depend on the compiler and the platform.
So they are only reported if either differs from the stored one.
"""

import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
STORED = ROOT / ".ci/instructions.json"
RISE_MAX = 0.05

COMMANDS = [
    # This is long enough for the first violation, so that its story is counted too.
    "replay kafka-4485 --duration 45s",
    "replay kafka-4485 --duration 45s --profile post-4485",
    "replay wide.toml --set topic.orders.partitions=5000",
    "fuzz --profile kafka-4.4 --seeds 128 --no-shrink --allow all",
    "check isr",
]


def toolchain():
    """Returns the version of the compiler and its platform."""
    text = subprocess.check_output(["rustc", "--version", "--verbose"], cwd=ROOT, text=True)
    return {"compiler": text.splitlines()[0], "platform": re.search(r"host: (.*)", text)[1]}


def count_instructions(program, command):
    """Runs a command on one thread in a new folder. Exits if it fails, because it may then have skipped work."""
    with tempfile.TemporaryDirectory() as folder:
        shutil.copy(ROOT / "cli/benches/workloads/wide.toml", folder)
        counts = Path(folder, "counts")
        valgrind = [
            "valgrind",
            "--tool=cachegrind",
            "--cache-sim=no",
            f"--cachegrind-out-file={counts}",
        ]
        # Progress is drawn by the clock, so its cost would vary.
        arguments = [*command.split(), "--threads", "1", "--quiet"]

        run = subprocess.run(
            [*valgrind, program, *arguments],
            cwd=folder,
            capture_output=True,
            text=True,
            check=False,
        )
        if run.returncode != 0:
            sys.exit(
                f"{run.stdout}{run.stderr}error: `isrlab {command}` exited with {run.returncode}"
            )
        return int(re.search(r"^summary: (\d+)", counts.read_text(), re.MULTILINE)[1])


def main():
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    program = Path(sys.argv[1]).resolve()

    counts = {command: count_instructions(program, command) for command in COMMANDS}
    if os.environ.get("SNAPSHOTS") == "overwrite":
        STORED.write_text(json.dumps({"toolchain": toolchain(), "counts": counts}, indent=2) + "\n")

    stored = json.loads(STORED.read_text())
    if stored["counts"].keys() != counts.keys():
        sys.exit(f"error: {STORED} has other commands; store new counts with SNAPSHOTS=overwrite")

    slower = []
    for command, count in counts.items():
        rise = count / stored["counts"][command] - 1
        print(f"{count:>15,} {rise:>+7.1%}  {command}")
        if rise > RISE_MAX:
            slower.append(f"`{command}`")

    if stored["toolchain"] != toolchain():
        print(
            "Not checked: the stored counts are for {compiler} on {platform}.".format(
                **stored["toolchain"]
            )
        )
    elif slower:
        sys.exit(
            f"error: over {RISE_MAX:.0%} more instructions in {', '.join(slower)}; "
            "remove the cause, or store new counts with SNAPSHOTS=overwrite and say why"
        )


if __name__ == "__main__":
    main()
