"""Simulates and model-checks Kafka's replication. Each function runs the `isrlab` command.

>>> import isrlab
>>> result = isrlab.replay("broker-killed", profile=["kafka-3.9", "kafka-4.4"])
>>> result.held
True
>>> result.table("events").query("event == 'election'")  # a pandas data frame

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

__all__ = ["Diagnostic", "Failure", "Result", "check", "fuzz", "logs", "replay", "shrink", "sweep"]

_Path = str | os.PathLike[str]

Scenario = _Path | Mapping[str, Any]
"""The name of a built-in scenario, a file, TOML text with line breaks, or a dictionary."""


@dataclass(frozen=True)
class Diagnostic:
    """An error in a scenario. Lines and columns count from 1."""

    file: str
    line: int
    column: int
    key: str
    message: str
    accepted: str | None = None
    help: str | None = None


class Failure(Exception):
    """isrlab rejected the input, was interrupted, or could not read or write a file."""

    def __init__(self, message: str, exit_code: int, diagnostics: tuple[Diagnostic, ...] = ()):
        super().__init__(message)
        self.exit_code = exit_code
        self.diagnostics = diagnostics


@dataclass(frozen=True)
class Result:
    """The result of a command.

    The files in `folder` are deleted together with this object, unless the call had `out`.
    """

    data: dict[str, Any]
    """The JSON document that the command prints."""
    folder: Path

    @property
    def verdict(self) -> str:
        """The one-sentence summary of the result."""
        return self.data["verdict"]

    @property
    def findings(self) -> list[str]:
        return self.data.get("findings", [])

    @property
    def held(self) -> bool:
        """Whether the command exited with 0: it finished, and no check failed."""
        return self.data.get("exit_code", 0) == 0

    @property
    def tables(self) -> list[str]:
        return sorted(file.stem for file in self.folder.glob("*.csv"))

    def table(self, name: str, into: str = "pandas") -> Any:
        """Reads a table as a `pandas` or `polars` data frame, or as an `arrow` table."""
        file = self.folder / f"{name}.csv"
        if not file.exists():
            raise KeyError(f"there is no table {name!r}; there are {', '.join(self.tables)}")
        if into == "pandas":
            import pandas

            return pandas.read_csv(file, low_memory=False)
        if into == "polars":
            import polars

            # A column can have its first fraction, or its first value, in any row.
            return polars.read_csv(file, infer_schema_length=None)
        if into == "arrow":
            from pyarrow import csv

            return csv.read_csv(file)
        raise ValueError(f"into is {into!r}; it can be 'pandas', 'polars' or 'arrow'")

    @property
    def pictures(self) -> dict[str, str]:
        """The SVG text of each figure, by name."""
        return {file.stem: file.read_text("utf-8") for file in sorted(self.folder.glob("*.svg"))}

    def _repr_html_(self) -> str:
        return f"<p><b>{html.escape(self.verdict)}</b></p>" + "".join(self.pictures.values())


def replay(scenario: Scenario, *, out: _Path | None = None, **options: Any) -> Result:
    """Runs a scenario under one or more ISR rules or Kafka versions."""
    return _run("replay", scenario, out, options)


def sweep(scenario: Scenario, *, out: _Path | None = None, **options: Any) -> Result:
    """Runs a scenario with many combinations of settings and seeds.

    Pass the settings as in `vary={"replica.lag.time.max.ms": ["10s", "30s"]}`.
    `on="dask"` runs the sweep on a cluster.
    """
    vary = options.pop("vary", None)
    if isinstance(vary, Mapping):
        vary = {
            key: values if isinstance(values, str) else ",".join(map(str, values))
            for key, values in vary.items()
        }
    return _run("sweep", scenario, out, {**options, "vary": vary})


def fuzz(scenario: Scenario | None = None, *, out: _Path | None = None, **options: Any) -> Result:
    """Searches for failures with random faults. Without a scenario the clusters are random too.

    Pass `seeds=10_000` or `budget="5m"`. `table("checks")` has the findings, and
    `data["search"]["examples"]` their files.
    """
    return _run("fuzz", [] if scenario is None else scenario, out, options)


def shrink(scenario: Scenario, *, out: _Path | None = None, **options: Any) -> Result:
    """Makes a failing scenario small and plain.

    `data["story"]` explains the failure. `data["toml"]` is the new scenario, which `replay` accepts.
    """
    return _run("shrink", scenario, out, options)


def check(model: str, *, out: _Path | None = None, **options: Any) -> Result:
    """Checks every possible run of a small cluster. `isrlab check --help` lists the models."""
    return _run("check", model, out, options)


def logs(
    files: _Path | Iterable[_Path],
    *,
    out: _Path | None = None,
    **options: Any,
) -> Result:
    """Reads the logs of real brokers, and reports ISR changes, elections and truncations."""
    files = [files] if isinstance(files, (str, os.PathLike)) else files
    return _run("logs", [os.fspath(file) for file in files], out, options)


def _program() -> str:
    """Finds the executable: in ISRLAB, then in this package, then on the PATH."""
    bundled = shutil.which("isrlab", path=sysconfig.get_path("scripts"))
    program = os.environ.get("ISRLAB") or bundled or shutil.which("isrlab")
    if program is None:
        raise FileNotFoundError(
            "cannot find the isrlab executable; reinstall this package, or set ISRLAB to its path"
        )
    return program


def _arguments(options: Mapping[str, Any]) -> Iterable[str]:
    for name, value in options.items():
        option = "--" + name.rstrip("_").replace("_", "-")
        if isinstance(value, Mapping):
            value = [f"{key}={_format_value(item)}" for key, item in value.items()]
        for item in value if isinstance(value, (list, tuple)) else [value]:
            if item is True:
                yield option
            elif item is not None and item is not False:
                yield from (option, _format_value(item))


def _format_value(value: Any) -> str:
    if isinstance(value, bool):
        return str(value).lower()
    return os.fspath(value) if isinstance(value, os.PathLike) else str(value)


def _call(command: list[str]) -> subprocess.CompletedProcess[str]:
    environment = {"ISRLAB_PYTHON": sys.executable, "ISRLAB_FREQUENT_PROGRESS": "1", **os.environ}
    with tempfile.TemporaryFile("w+", encoding="utf-8") as stdout:
        streams: dict[str, Any] = {
            "stdin": subprocess.DEVNULL,
            "stdout": stdout,
            "stderr": subprocess.PIPE,
        }
        with subprocess.Popen(
            command, env=environment, encoding="utf-8", start_new_session=True, **streams
        ) as process:
            try:
                stderr = "".join(_show_progress(process.stderr or ()))
            except BaseException:
                # The command gets one signal, and time to cancel its tasks on a cluster.
                process.terminate()
                process.communicate()
                raise
        stdout.seek(0)
        return subprocess.CompletedProcess(command, process.returncode, stdout.read(), stderr)


def _show_progress(lines: Iterable[str]) -> Iterable[str]:
    """Draws the progress lines as a bar, and yields the other lines."""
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


def _run(subcommand: str, source: Any, out: Any, options: Mapping[str, Any]) -> Result:
    temp_dir = Path(tempfile.mkdtemp(prefix="isrlab-"))
    try:
        result = _run_in(
            temp_dir,
            subcommand,
            source,
            Path(out) if out is not None else temp_dir / "out",
            options,
        )
    except BaseException:
        shutil.rmtree(temp_dir, ignore_errors=True)
        raise
    weakref.finalize(result, shutil.rmtree, temp_dir, ignore_errors=True)
    return result


def _run_in(
    temp_dir: Path, subcommand: str, source: Any, folder: Path, options: Mapping[str, Any]
) -> Result:
    if isinstance(source, Mapping) or (isinstance(source, str) and "\n" in source):
        text = tomli_w.dumps(source) if isinstance(source, Mapping) else source
        source = temp_dir / "scenario.toml"
        source.write_text(text, "utf-8")
    sources = source if isinstance(source, list) else [os.fspath(source)]
    program = _program()
    command = [
        program,
        subcommand,
        *sources,
        "--format",
        "json",
        "--out",
        os.fspath(folder),
        *_arguments(options),
    ]
    process = _call(command)
    if process.stdout.startswith("{"):
        return Result(json.loads(process.stdout), folder)
    diagnostics: tuple[Diagnostic, ...] = ()
    if subcommand in ("fuzz", "replay", "shrink", "sweep") and sources and process.returncode == 2:
        validation = subprocess.run(
            [program, "validate", "--format", "json", *sources],
            capture_output=True,
            encoding="utf-8",
        )
        if validation.stdout.startswith("["):
            diagnostics = tuple(
                Diagnostic(**item)
                for file in json.loads(validation.stdout)
                for item in file["diagnostics"]
            )
    raise Failure(process.stderr.strip().removeprefix("error: "), process.returncode, diagnostics)
