"""Simulates and model-checks Kafka's replication. Each function runs the `isrlab` command.

>>> import isrlab
>>> result = isrlab.replay("broker-killed", profile=["kafka-3.9", "kafka-4.4"])
>>> result.held
True
>>> result.table("events").query("event == 'election'")  # a pandas data frame

Options have the names of the command line, with underscores: `--max-states 1000` is
`max_states=1000`. A list repeats an option, a dictionary gives `KEY=VALUE`, and True sets a flag.
`isrlab replay --help` lists them.
"""

from __future__ import annotations

import contextlib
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

__all__ = ["Failure", "Result", "check", "fuzz", "logs", "replay", "shrink", "sweep"]

_Path = str | os.PathLike[str]

Scenario = _Path | Mapping[str, Any]
"""The name of a built-in scenario, a file, TOML text with line breaks, or a dictionary."""


class Failure(Exception):
    """isrlab rejected the input, was interrupted, or could not read or write a file.

    For a mistake in a scenario, `error` has its `file`, `line`, `column`, `key`, `message`, `accepted`
    and `help`. Lines and columns count from 1.
    """

    def __init__(self, message: str, exit_code: int, error: dict[str, Any]):
        super().__init__(message)
        self.exit_code = exit_code
        self.error = error


@dataclass(frozen=True)
class Result:
    """The result of a command.

    The files in `folder` are deleted together with this object, unless the call had `out`.
    """

    data: dict[str, Any]
    """The JSON document that the command prints."""
    folder: Path
    notes: list[str]
    """The notes of the command, such as the profile that a release selects."""

    @property
    def verdict(self) -> str:
        """The one-sentence summary of the result."""
        return self.data["verdict"]

    @property
    def remarks(self) -> list[str]:
        """The sentences below the verdict."""
        return self.data["remarks"]

    @property
    def findings(self) -> list[dict[str, str]]:
        """The `kind`, `property`, `cause` and `outcome` of each violation, the most serious first.

        Allowed and expected ones have the outcome `tolerated`. Raises `KeyError` unless the result is
        of `replay`, `sweep` or `fuzz`.
        """
        return self.data["findings"]

    @property
    def held(self) -> bool:
        """Whether the command exited with 0: it finished, and no check failed."""
        return self.data.get("exit_code", 0) == 0

    @property
    def tables(self) -> list[str]:
        """The names that `table` accepts."""
        return sorted(file.stem for file in self.folder.glob("*.csv"))

    def table(self, name: str) -> Any:
        """Reads a table as a pandas data frame. Its file is `folder / f"{name}.csv"`."""
        import pandas

        file = self.folder / f"{name}.csv"
        if not file.exists():
            raise KeyError(f"there is no table {name!r}; there are {', '.join(self.tables)}")
        return pandas.read_csv(file, low_memory=False)

    @property
    def figures(self) -> list[Path]:
        """The SVG files."""
        return sorted(self.folder.glob("*.svg"))

    def _repr_html_(self) -> str:
        figures = "".join(file.read_text("utf-8") for file in self.figures)
        return f"<p><b>{html.escape(self.verdict)}</b></p>{figures}"


def replay(scenario: Scenario, **options: Any) -> Result:
    """Runs a scenario under one or more profiles."""
    return _run("replay", scenario, **options)


def sweep(scenario: Scenario, *, vary: Any = None, **options: Any) -> Result:
    """Runs a scenario with many combinations of settings and seeds.

    Pass the settings as in `vary={"replica.lag.time.max.ms": ["10s", "30s"]}`.
    `on="dask"` runs the sweep on a cluster.
    """
    if isinstance(vary, Mapping):
        vary = {
            key: values if isinstance(values, str) else ",".join(map(_format_value, values))
            for key, values in vary.items()
        }
    return _run("sweep", scenario, vary=vary, **options)


def fuzz(scenario: Scenario | None = None, **options: Any) -> Result:
    """Searches for failures with random faults. Without a scenario the clusters are random too.

    Pass `seeds=10_000` or `budget="5m"`. `findings` has the violations, and
    `data["search"]["examples"]` their files.
    """
    return _run("fuzz", [] if scenario is None else scenario, **options)


def shrink(scenario: Scenario, **options: Any) -> Result:
    """Makes a failing scenario small and plain.

    `data["story"]` explains the failure. `data["toml"]` is the new scenario, which `replay` accepts.
    """
    return _run("shrink", scenario, **options)


def check(model: str, **options: Any) -> Result:
    """Checks every possible run of a small cluster. `isrlab check --help` lists the models."""
    return _run("check", model, **options)


def logs(files: _Path | Iterable[_Path], **options: Any) -> Result:
    """Reads the logs of real brokers, and reports ISR changes, elections and truncations."""
    files = [files] if isinstance(files, (str, os.PathLike)) else files
    return _run("logs", [os.fspath(file) for file in files], **options)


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


def _run(subcommand: str, source: Any, out: _Path | None = None, **options: Any) -> Result:
    with contextlib.ExitStack() as cleanup:
        temporary = Path(tempfile.mkdtemp(prefix="isrlab-"))
        cleanup.callback(shutil.rmtree, temporary, ignore_errors=True)
        if isinstance(source, Mapping) or (isinstance(source, str) and "\n" in source):
            text = tomli_w.dumps(source) if isinstance(source, Mapping) else source
            source = temporary / "scenario.toml"
            source.write_text(text, "utf-8")
        sources = source if isinstance(source, list) else [os.fspath(source)]
        folder = Path(out or temporary / "out")
        arguments = _arguments({**options, "format": "json", "out": folder})
        process = _call([_program(), subcommand, *sources, *arguments])
        data = json.loads(process.stdout) if process.stdout.startswith("{") else {"error": {}}
        if "error" in data:
            message = process.stderr.strip().removeprefix("error: ")
            raise Failure(message, process.returncode, data["error"])
        result = Result(data, folder, re.findall(r"(?m)^note: (.*)", process.stderr))
        weakref.finalize(result, cleanup.pop_all().close)
        return result
