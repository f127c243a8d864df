"""Kafka's replication, simulated and checked: each function runs the `isrlab` command.

>>> import isrlab
>>> result = isrlab.replay("broker-killed", profile=["kafka-3.9", "kafka-4.4"])
>>> result.verdict
'Partitions were not writable for up to 8.965 s; replicas left the ISR and came back under all versions'
>>> result.table("leadership")  # a pandas data frame

Options have the names of the command line, with underscores: `--min-insync-replicas 2` is
`min_insync_replicas=2`. A list repeats an option, a dictionary gives `KEY=VALUE`, and True sets a flag.
`isrlab replay --help` lists them.
"""

from __future__ import annotations

import html
import json
import os
import re
import shutil
import subprocess
import sys
import sysconfig
import tempfile
import weakref
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import tomli_w
from tqdm import tqdm

__all__ = ["Diagnostic", "Failure", "Result", "check", "logs", "replay", "sweep"]

Scenario = str | os.PathLike[str] | Mapping[str, Any]
"""The name of a built-in scenario, a file, TOML text with line breaks, or a dictionary."""


@dataclass(frozen=True)
class Diagnostic:
    """One mistake in a scenario."""

    file: str
    line: int
    column: int
    key: str
    message: str
    accepted: str | None = None
    help: str | None = None


class Failure(Exception):
    """isrlab refused the input, was interrupted, or could not read or write a file."""

    def __init__(self, message: str, exit_code: int, diagnostics: tuple[Diagnostic, ...] = ()):
        super().__init__(message)
        self.exit_code = exit_code
        self.diagnostics = diagnostics


@dataclass(frozen=True)
class Result:
    """What a command found. Its files stay in `folder` for as long as this object exists, or for ever if you
    gave `out`."""

    data: dict[str, Any]
    """The JSON document that the command prints."""
    folder: Path

    @property
    def verdict(self) -> str:
        """The first sentence of the result; a check is described by its claims instead."""
        return self.data.get("verdict") or self.data["about"]

    @property
    def findings(self) -> list[str]:
        return self.data.get("findings", [])

    @property
    def held(self) -> bool:
        """Whether no guarantee and no expectation was violated."""
        return self.data.get("exit_code", 0) == 0

    @property
    def tables(self) -> list[str]:
        return sorted({file.stem for file in self.folder.iterdir() if file.suffix in (".csv", ".parquet")})

    def table(self, name: str, into: str = "pandas") -> Any:
        """A table as a frame of `pandas` or `polars`, or as an `arrow` table."""
        found = [self.folder / f"{name}{end}" for end in (".parquet", ".csv") if (self.folder / f"{name}{end}").exists()]
        if not found:
            raise KeyError(f"there is no table {name!r}; there are {', '.join(self.tables)}")
        file, is_csv = found[0], found[0].suffix == ".csv"
        if into == "pandas":
            import pandas

            return pandas.read_csv(file) if is_csv else pandas.read_parquet(file)
        if into == "polars":
            import polars

            return polars.read_csv(file) if is_csv else polars.read_parquet(file)
        if into == "arrow":
            from pyarrow import csv, parquet

            return csv.read_csv(file) if is_csv else parquet.read_table(file)
        raise ValueError(f"into is {into!r}; it can be 'pandas', 'polars' or 'arrow'")

    @property
    def pictures(self) -> dict[str, str]:
        """The figures, as SVG."""
        return {file.stem: file.read_text("utf-8") for file in sorted(self.folder.glob("*.svg"))}

    def _repr_html_(self) -> str:
        return f"<p><b>{html.escape(self.verdict)}</b></p>" + "".join(self.pictures.values())


def replay(scenario: Scenario, *, out: str | os.PathLike[str] | None = None, **options: Any) -> Result:
    """Runs a scenario under one or more ISR rules or Kafka versions."""
    return _run("replay", scenario, out, options)


def sweep(scenario: Scenario, *, out: str | os.PathLike[str] | None = None, **options: Any) -> Result:
    """Runs a scenario with many combinations of settings and seeds, such as
    `vary={"replica.lag.time.max.ms": ["10s", "30s"]}`. `on="slurm"` or `on="dask"` runs it on a cluster."""
    if options.get("on") == "slurm" and out is None:
        raise ValueError('on="slurm" needs out, a folder that all nodes can see')
    vary = options.pop("vary", None)
    if isinstance(vary, Mapping):
        vary = {key: values if isinstance(values, str) else ",".join(map(str, values)) for key, values in vary.items()}
    return _run("sweep", scenario, out, {**options, "vary": vary})


def check(model: str, *, out: str | os.PathLike[str] | None = None, **options: Any) -> Result:
    """Checks every possible run of a small cluster. `isrlab check --help` lists the models."""
    return _run("check", model, out, options)


def logs(
    files: str | os.PathLike[str] | Iterable[str | os.PathLike[str]],
    *,
    out: str | os.PathLike[str] | None = None,
    **options: Any,
) -> Result:
    """Reads the logs of real brokers: which ISRs flapped, and why."""
    files = [files] if isinstance(files, (str, os.PathLike)) else files
    return _run("logs", [os.fspath(file) for file in files], out, options)


def _program() -> str:
    """The program of this package; else the one that ISRLAB names, or that is on the PATH."""
    beside = shutil.which("isrlab", path=sysconfig.get_path("scripts"))
    program = os.environ.get("ISRLAB") or beside or shutil.which("isrlab")
    if program is None:
        raise FileNotFoundError("there is no program isrlab; install this package again, or set ISRLAB to its path")
    return program


def _words(options: Mapping[str, Any]) -> Iterable[str]:
    for name, value in options.items():
        option = "--" + name.rstrip("_").replace("_", "-")
        if isinstance(value, Mapping):
            value = [f"{key}={_text(one)}" for key, one in value.items()]
        for one in value if isinstance(value, (list, tuple)) else [value]:
            if one is True:
                yield option
            elif one is not None and one is not False:
                yield from (option, _text(one))


def _text(value: Any) -> str:
    return str(value).lower() if isinstance(value, bool) else os.fspath(value) if isinstance(value, os.PathLike) else str(value)


def _call(command: list[str]) -> subprocess.CompletedProcess[str]:
    environment = {"ISRLAB_PYTHON": sys.executable, "ISRLAB_FREQUENT_PROGRESS": "1", **os.environ}
    with tempfile.TemporaryFile("w+", encoding="utf-8") as stdout:
        streams: dict[str, Any] = {"stdin": subprocess.DEVNULL, "stdout": stdout, "stderr": subprocess.PIPE}
        with subprocess.Popen(command, env=environment, encoding="utf-8", start_new_session=True, **streams) as process:
            try:
                stderr = "".join(_show_progress(process.stderr or ()))
            except BaseException:
                # The command gets one signal, and time to cancel its jobs on a cluster.
                process.terminate()
                process.communicate()
                raise
        stdout.seek(0)
        return subprocess.CompletedProcess(command, process.returncode, stdout.read(), stderr)


def _show_progress(lines: Iterable[str]) -> Iterable[str]:
    """Draws the lines about progress as a bar, and passes on the others."""
    with tqdm(total=100, delay=0.5, miniters=0, leave=False) as bar:
        for line in lines:
            if runs := re.match(r"(\d+) %: (.*)", line):
                bar.bar_format, bar.desc = "{bar:20} {n} %  {desc}", runs[2]
                bar.update(int(runs[1]) - bar.n)
            elif "states/s" in line:
                # The size of a search is unknown until it ends.
                bar.bar_format, bar.desc = "{desc}", line.strip()
                bar.update(0)
            else:
                yield line


def _run(verb: str, subject: Any, out: Any, options: Mapping[str, Any]) -> Result:
    own = Path(tempfile.mkdtemp(prefix="isrlab-"))
    try:
        result = _run_in(own, verb, subject, Path(out) if out is not None else own / "out", options)
    except BaseException:
        shutil.rmtree(own, ignore_errors=True)
        raise
    weakref.finalize(result, shutil.rmtree, own, ignore_errors=True)
    return result


def _run_in(own: Path, verb: str, subject: Any, folder: Path, options: Mapping[str, Any]) -> Result:
    if isinstance(subject, Mapping) or (isinstance(subject, str) and "\n" in subject):
        text = tomli_w.dumps(subject) if isinstance(subject, Mapping) else subject
        subject = own / "scenario.toml"
        subject.write_text(text, "utf-8")
    subjects = subject if isinstance(subject, list) else [os.fspath(subject)]
    program = _program()
    command = [program, verb, *subjects, "--format", "json", "--out", os.fspath(folder), *_words(options)]
    done = _call(command)
    if done.stdout.startswith("{"):
        return Result(json.loads(done.stdout), folder)
    diagnostics: tuple[Diagnostic, ...] = ()
    if verb in ("replay", "sweep") and done.returncode == 2:
        judged = subprocess.run([program, "validate", "--format", "json", *subjects], capture_output=True, encoding="utf-8")
        if judged.stdout.startswith("["):
            diagnostics = tuple(Diagnostic(**one) for file in json.loads(judged.stdout) for one in file["diagnostics"])
    raise Failure(done.stderr.strip().removeprefix("error: "), done.returncode, diagnostics)
