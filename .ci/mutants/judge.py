"""Checks that each planted bug is found, and that each guarantee can fail. See README.md."""

import argparse
import csv
import functools
import json
import os
import re
import shlex
import subprocess
import sys
import time
from collections import defaultdict
from pathlib import Path
from typing import NamedTuple

FOLDER = Path(__file__).resolve().parent
# A search grows until it finds the bug, so no row depends on a lucky seed.
SEEDS = (128, 512, 2048, 8192, 32768)
TIMEOUT_S = 900
RUNS = "runs"


class Failure(Exception):
    """A command has not shown what the table says."""


class Row(NamedTuple):
    mutant: str  # Empty for a defect that the unpatched program has too.
    origin: str
    guarantees: list[str]
    command: tuple[str, ...]

    @property
    def name(self):
        return self.mutant or self.origin

    @property
    def scope(self):
        """The model whose guarantees it violates, or `RUNS`."""
        return self.command[1] if self.command[0] == "check" else RUNS


def read_csv(path):
    """Returns the rows of a table with semicolons, without its header and empty lines."""
    lines = [line for line in path.read_text().splitlines() if line]
    return list(csv.reader(lines[1:], delimiter=";", skipinitialspace=True))


def read_table():
    """Returns the rows of table.csv. They must name exactly the mutants of the patch."""
    rows = []
    for fields in read_csv(FOLDER / "table.csv"):
        if len(fields) != 4 or not all(fields):
            raise Failure(f"table.csv: expected mutant; origin; guarantees; command, got {fields}")
        mutant, origin, guarantees, command = fields
        command = tuple(shlex.split(command))
        rows.append(Row("" if mutant == "-" else mutant, origin, guarantees.split(), command))
    planted = set(re.findall(r'mutant::is\("(.+?)"\)', (FOLDER / "mutants.patch").read_text()))
    if unknown := {row.mutant for row in rows if row.mutant} - planted:
        raise Failure(f"table.csv: mutants.patch does not have {', '.join(sorted(unknown))}")
    if missing := planted - {row.mutant for row in rows if row.command[0] in ("check", "fuzz")}:
        raise Failure(f"table.csv: add a row with check or fuzz for {', '.join(sorted(missing))}")
    return rows


@functools.cache
def run(program, command, mutant="", exit_codes=(0, 1)):
    """Returns the JSON output of a command. Each distinct command runs once."""
    options = {"fuzz": ["--no-files", "--no-shrink"], "replay": ["--no-files"]}
    arguments = [program, *command, *options.get(command[0], []), "--format", "json"]
    shown = f"ISRLAB_MUTANT={mutant} {shlex.join(arguments)}"
    try:
        result = subprocess.run(
            arguments,
            cwd=FOLDER,
            env=os.environ | {"ISRLAB_MUTANT": mutant},
            capture_output=True,
            text=True,
            timeout=TIMEOUT_S,
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        raise Failure(f"{shown}: {error}") from error
    if result.returncode not in exit_codes:
        raise Failure(f"{shown} exited with {result.returncode}\n{result.stderr[-1000:]}")
    return json.loads(result.stdout)


@functools.cache
def documented_bounds_ms():
    rows = csv.reader((FOLDER / "../../models/expected/isr.csv").read_text().splitlines())
    return {
        (model, name): int(bound[:-3]) for model, name, _, bound in rows if bound.endswith(" ms")
    }


def guarantee_cells(output):
    return [cell for cell in output.get("matrix", []) if cell["kind"] == "guarantee"]


def violations(output):
    """Returns the violated guarantees, and `NAME:bound` for each exceeded time bound."""
    found = {
        finding["property"]
        for finding in output.get("findings", [])
        if finding["kind"] == "guarantee"
    }
    for cell in guarantee_cells(output):
        if cell["verdict"] == "violated":
            found.add(cell["property"])
        bound = documented_bounds_ms().get((cell["model"], cell["property"]))
        if bound is not None and cell["unit"] == "ms" and int(cell["value"]) > bound:
            found.add(cell["property"] + ":bound")
    return found


def judge(program, row):
    """Returns the command that shows the row's violations, or raises `Failure`."""
    wanted = set(row.guarantees)
    sizes = (
        [("--seeds", str(seed_count)) for seed_count in SEEDS] if row.command[0] == "fuzz" else [()]
    )
    for size in sizes:
        command = row.command + size
        found = violations(run(program, command, row.mutant))
        if wanted <= found:
            break
    else:
        raise Failure(
            f"{shlex.join(command)} violates {sorted(found)}, not {sorted(wanted - found)}"
        )
    if row.mutant:
        control = run(program, command, "")
        if both := wanted & violations(control):
            raise Failure(f"{shlex.join(command)} violates {sorted(both)} without the mutant too")
        if any(report["stopped"] for report in control.get("reports", [])):
            raise Failure(f"{shlex.join(command)} is incomplete without the mutant")
    return command


def all_guarantees(program):
    """Yields each guarantee as (scope, name). The patch adds the command `guarantees`."""
    listed = run(program, ("guarantees",))
    yield from ((RUNS, name) for name in listed["runs"])
    for model, options in listed["models"]:
        everything = ["--all"] if "all" in options else []
        command = ("check", model, *everything, "--max-states", "1")
        output = run(program, command, exit_codes=(3,))
        yield from ((model, cell["property"]) for cell in guarantee_cells(output))


def print_violators(guarantees, rows):
    """Prints a Markdown table, and returns the guarantees that none of the rows violates."""
    violators = defaultdict(list, {guarantee: [] for guarantee in guarantees})
    for row in rows:
        for name in row.guarantees:
            violators[row.scope, name].append(f"`{row.mutant}`" if row.mutant else row.origin)
    print("\n| in | guarantee | violated by |\n|---|---|---|")
    for (scope, name), names in sorted(violators.items()):
        print(f"| {scope} | `{name}` | {', '.join(dict.fromkeys(names)) or '**nothing**'} |")
    return [guarantee for guarantee, names in violators.items() if not names]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=os.path.abspath, help="isrlab, built with the patch")
    parser.add_argument("mutants", nargs="*", help="check only these [default: all rows]")
    arguments = parser.parse_args()
    rows = read_table()
    if arguments.mutants:
        known = sorted({row.mutant for row in rows if row.mutant})
        if unknown := set(arguments.mutants).difference(known):
            parser.error(f'unknown mutant "{min(unknown)}"; accepted are {", ".join(known)}')
        rows = [row for row in rows if row.mutant in arguments.mutants]
    guarantees = list(all_guarantees(arguments.program))

    passed, errors = [], []
    for row in rows:
        start = time.monotonic()
        try:
            command = judge(arguments.program, row)
            passed.append(row)
            place = f"{command[-1]} seeds" if command[0] == "fuzz" else " ".join(command[:2])
            result = f"✓ {row.name}: {', '.join(row.guarantees)} ({place})"
        except Failure as failure:
            errors.append(f"{row.name}: {failure}")
            result = f"✗ {errors[-1]}"
        print(f"{time.monotonic() - start:5.1f} s {result}", flush=True)
    if not arguments.mutants:
        for scope, name in print_violators(guarantees, passed):
            errors.append(f"nothing violates {name} in {scope}; plant a bug, and add its row")
    if errors:
        raise Failure("\nerror: ".join(errors))


if __name__ == "__main__":
    try:
        main()
    except Failure as failure:
        sys.exit(f"error: {failure}")
