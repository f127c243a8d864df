"""Simulates and model-checks Kafka's replication. Each function runs the `isrlab` command.

>>> import isrlab
>>> result = isrlab.replay("broker-killed", profile=["kafka-3.9", "kafka-4.4"])
>>> print(result)  # the same summary as in a terminal
>>> result.held
True
>>> result.table("events").query("event == 'election'")  # a pandas data frame

Options have the names of the command line, with underscores: `--max-states 1000` is
`max_states=1000`. A list repeats an option, a dictionary gives `KEY=VALUE`, and True sets a flag.
`isrlab replay --help` lists them.

A duration is a text such as `"10s"`, or a `timedelta`. A scenario, `rule`, `invariants` and
`properties` can each be a file, the text of such a file, or a dictionary with its keys.
Paths in a text or dictionary start from the working folder.

To run another build of the command, set the environment variable `ISRLAB` to its path.
"""

from __future__ import annotations

import contextlib
import html
import importlib.metadata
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
from datetime import timedelta
from pathlib import Path
from typing import Any

import tomli_w
from tqdm import tqdm

__all__ = [
    "Failure",
    "Result",
    "check",
    "fuzz",
    "logs",
    "replay",
    "show",
    "shrink",
    "sweep",
    "trace",
    "worst",
]

_Path = str | os.PathLike[str]

Scenario = _Path | Mapping[str, Any]
"""The name of a built-in scenario, a file, TOML text, or a dictionary."""

_FILE_OPTIONS = {"rule": ".toml", "invariants": ".toml", "properties": ".properties"}
"""The options that read files, and the suffix of such a file."""

_SCENARIO_FILE = "scenario.toml"
"""The name of the temporary file for a scenario that is a text or a dictionary."""

_FORMULA_GUARD = r"^'(?=['\s]*[-+=@])"
"""Matches the apostrophe that keeps a spreadsheet from evaluating a text."""

_kept_results: set[Result] = set()
"""The results whose files must stay, because a caller has their paths."""


class Failure(Exception):
    """isrlab rejected the input, was interrupted, or could not read or write a file.

    For a mistake in a scenario, `error` has its `file`, `line`, `column`, `key`, `message`, `accepted`
    and `help`. Lines and columns count from 1. `trace` and `show` leave `error` empty.
    """

    def __init__(self, message: str, exit_code: int, error: dict[str, Any]):
        super().__init__(message)
        self.exit_code = exit_code
        self.error = error

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (str(self), self.exit_code, self.error), self.__dict__


class Result:
    """The result of a command. It prints like the command, and a notebook also shows its figures.

    It is true if it `held`, so a test can `assert isrlab.replay("mine.toml")`.

    Pass `out="FOLDER"` to keep its files. Otherwise they are deleted together with this object.
    If you have used `folder` or `figures`, they stay until Python exits.
    A pickled result contains these temporary files, so a process of a pool can return it.
    """

    def __init__(self, data: dict[str, Any], folder: Path, notes: list[str]):
        self.data = data
        """The JSON document that the command prints."""
        self.notes = notes
        """The notes of the command, such as the profile that a release selects."""
        self._folder = folder
        self._temporary: Path | None = None

    def _own(self, temporary: Path) -> None:
        """Deletes this folder together with the result."""
        self._temporary = temporary
        weakref.finalize(self, _remove_folder, temporary, os.getpid())

    def __getstate__(self) -> dict[str, Any]:
        root = self._temporary
        files = [file for file in root.rglob("*") if file.is_file()] if root else []
        contents = {file.relative_to(root): file.read_bytes() for file in files}
        return {**self.__dict__, "_folder": self._folder.absolute(), "_contents": contents}

    def __setstate__(self, state: dict[str, Any]) -> None:
        contents = state.pop("_contents")
        self.__dict__.update(state)
        if self._temporary is None:
            return

        old, new = self._temporary, Path(tempfile.mkdtemp(prefix="isrlab-"))
        self._own(new)
        for name, content in contents.items():
            (new / name).parent.mkdir(parents=True, exist_ok=True)
            (new / name).write_bytes(content)

        # The document names files too, such as the examples of a search.
        old_json, new_json = (json.dumps(str(path)).strip('"') for path in (old, new))
        self.data = json.loads(json.dumps(self.data).replace(old_json, new_json))
        if self._folder.is_relative_to(old):
            self._folder = new / self._folder.relative_to(old)

    @property
    def folder(self) -> Path:
        """The folder with the tables, the figures and `report.html`."""
        _kept_results.add(self)
        return self._folder

    @property
    def verdict(self) -> str | None:
        """The last line of the command, which starts with `Passed`, `Done`, `Failed` or `Incomplete`.

        It is `None` for `logs`, which judges nothing.
        """
        return self.data["verdict"]

    @property
    def summary(self) -> list[str]:
        """The sentences that sum up the result of `check`, `logs` or `shrink`."""
        return self.data["summary"]

    @property
    def findings(self) -> list[dict[str, str]]:
        """The `kind`, `property`, `cause` and `outcome` of each violation, the most serious first.

        Allowed and expected ones have the outcome `tolerated`. Raises `KeyError` unless the result is
        of `replay`, `sweep`, `worst` or `fuzz`.
        """
        return self.data["findings"]

    @property
    def held(self) -> bool:
        """Whether the command exited with 0: it finished, and found no unexpected violation."""
        return self.data.get("exit_code", 0) == 0

    @property
    def tables(self) -> list[str]:
        """The names that `table` accepts."""
        return sorted(file.stem for file in self._folder.glob("*.csv"))

    def table(self, name: str) -> Any:
        """Reads a table as a pandas data frame. Its file is `folder / f"{name}.csv"`.

        Names and lists are texts, even `007` or `NA`. Only an empty cell is a missing value.
        """
        import pandas

        file = self._folder / f"{name}.csv"
        if not file.exists():
            raise KeyError(f"there is no table {name!r}; there are {', '.join(self.tables)}")
        manifest = json.loads((self._folder / "manifest.json").read_bytes())
        texts = manifest.get("text_columns", {}).get(file.name, [])
        frame = pandas.read_csv(
            file,
            dtype=dict.fromkeys(texts, str),
            keep_default_na=False,
            na_values=[""],
            low_memory=False,
        )
        for column in frame.select_dtypes(exclude=["number", "bool"]):
            # A long table repeats a few texts, so each is examined only once.
            distinct = [text for text in frame[column].unique() if isinstance(text, str)]
            guarded = {text: text[1:] for text in distinct if re.match(_FORMULA_GUARD, text)}
            if guarded:
                frame[column] = frame[column].replace(guarded)
        return frame

    @property
    def figures(self) -> list[Path]:
        """The SVG files."""
        return sorted(self.folder.glob("*.svg"))

    def __bool__(self) -> bool:
        return self.held

    def __repr__(self) -> str:
        notes = "".join(f"note: {note}\n" for note in self.data["notes"])
        return notes + self.data["text"].rstrip()

    def _repr_html_(self) -> str:
        figures = "".join(file.read_text("utf-8") for file in sorted(self._folder.glob("*.svg")))
        return f"<pre>{html.escape(repr(self))}</pre>{figures}"


def replay(scenario: Scenario, **options: Any) -> Result:
    """Runs a scenario under one or more profiles.

    Pass a folder of results to repeat its command. `data["repetition"]["identical"]` then says
    whether the tables have the same bytes. The result is false if their values differ.
    """
    return _run("replay", scenario, **options)


def sweep(scenario: Scenario, *, vary: Any = None, find: Any = None, **options: Any) -> Result:
    """Runs a scenario with many combinations of settings and seeds.

    Pass the settings as in `vary={"replica.lag.time.max.ms": ["10s", "30s"]}`.
    `on="dask"` runs the sweep on a cluster.

    `find={"producer.p.rate": ("5/s", "5000/s")}, where="isr_shrinks > 0"` finds the value at which
    half of the seeds meet the condition. `table("thresholds")` has it.
    """
    if isinstance(find, Mapping):
        find = {
            key: "..".join(map(_format_value, _as_list(ends))) for key, ends in _plain(find).items()
        }
    return _run("sweep", scenario, vary=_axes(vary), find=find, **options)


def worst(
    scenario: Scenario, *, vary: Any = None, baseline: Result | _Path | None = None, **options: Any
) -> Result:
    """Tries every kind of fault on every broker and rack of your cluster, and ranks the results.

    `faults=2` tries pairs too, and `vary` is as in `sweep`. `table("worst")` has every run.
    With an earlier result or its folder as `baseline`, the result is false if a fault does more harm.
    """
    folder = baseline.folder if isinstance(baseline, Result) else baseline
    return _run("worst", scenario, vary=_axes(vary), baseline=folder, **options)


def fuzz(scenario: Scenario | None = None, **options: Any) -> Result:
    """Searches for failures with random faults. Without a scenario the clusters are random too.

    Pass `seeds=10_000` or `budget="5m"`. `findings` has the violations, and
    `data["search"]["examples"]` their files.
    """
    return _run("fuzz", scenario, **options)


def shrink(scenario: Scenario, **options: Any) -> Result:
    """Minimises a failing scenario: removes everything that the failure does not need.

    `data["story"]` explains the failure. `data["toml"]` is the new scenario, which `replay` accepts.
    """
    return _run("shrink", scenario, **options)


def check(model: str, **options: Any) -> Result:
    """Checks every possible run of a small cluster. `isrlab check --help` lists the models."""
    return _run("check", model, **options)


def logs(files: _Path | Iterable[_Path], **options: Any) -> Result:
    """Reads the logs of real brokers, and reports ISR changes, elections and truncations."""
    return _run("logs", files, **options)


def trace(scenario: Scenario, **options: Any) -> Any:
    """Returns the events of one run as a pandas data frame, with `time_ms`, `kind` and their fields.

    Select events as in `kind="Fetch"`, `around="isr-shrink"` or `from_="19s", to="21s"`.
    Raises `Failure` if none matches.
    """
    import pandas

    frames = []
    with tempfile.TemporaryDirectory(prefix="isrlab-") as temporary:
        path = Path(temporary, "trace.jsonl")
        _output("trace", scenario, **options, format="jsonl", out=path)
        with path.open(encoding="utf-8") as file:
            # Parsed events need far more memory than their frame, so only one block is kept.
            while lines := file.readlines(1 << 20):
                frames.append(pandas.DataFrame(json.loads(f"[{','.join(lines)}]")))

    # A block in which a field is always null has no type for it.
    return pandas.concat(frames, ignore_index=True).infer_objects()


def show(name: str) -> str:
    """Returns the TOML text of a built-in scenario, rule or formula. You can edit it, and run it."""
    return _output("show", name)


def _program() -> str:
    """Finds the executable: in ISRLAB, then in this package, then on the PATH."""
    program = os.environ.get("ISRLAB") or _bundled_program() or shutil.which("isrlab")
    if program is None:
        raise FileNotFoundError(
            "cannot find the isrlab executable; reinstall this package, or set ISRLAB to its path"
        )
    return program


def _bundled_program() -> str | None:
    """Finds the executable that was installed with this module."""
    # The installer has recorded where it put each file, also for `--user` and `--prefix`.
    site = Path(__file__).parents[1]
    recorded = [
        Path(file.locate()).parent
        for package in importlib.metadata.distributions(name="isrlab", path=[str(site)])
        for file in package.files or ()
        if file.name in ("isrlab", "isrlab.exe")
    ]
    # `--target` moves the program afterwards, and an editable installation has its record elsewhere.
    folders = [site / "bin", *recorded, Path(sysconfig.get_path("scripts"))]
    return shutil.which("isrlab", path=os.pathsep.join(map(os.path.normpath, folders)))


def _remove_folder(folder: Path, owner_pid: int) -> None:
    # A forked process has a copy of each result, and must leave its files to the parent.
    if os.getpid() == owner_pid:
        shutil.rmtree(folder, ignore_errors=True)


def _plain(value: Any) -> Any:
    """Converts durations, paths, and the numbers and arrays of NumPy to the types of TOML."""
    if isinstance(value, Mapping):
        return {key: _plain(item) for key, item in value.items()}
    if isinstance(value, Iterable) and not isinstance(value, str):
        return [_plain(item) for item in value]
    if hasattr(value, "dtype"):
        # NumPy converts a duration in nanoseconds to a number without a unit.
        value = (value.astype("timedelta64[us]") if value.dtype.kind == "m" else value).item()
    if isinstance(value, timedelta):
        return f"{value / timedelta(milliseconds=1):.3f}".removesuffix(".000") + "ms"
    if isinstance(value, float) and value.is_integer():
        return int(value)
    return os.fspath(value) if isinstance(value, os.PathLike) else value


def _as_list(value: Any) -> list[Any]:
    if value is None:
        return []
    return value if isinstance(value, list) else [value]


def _inline_toml(value: Any) -> str:
    if not isinstance(value, Mapping):
        return json.dumps(value, ensure_ascii=False)
    pairs = (f"{_inline_toml(key)} = {_inline_toml(item)}" for key, item in value.items())
    return "{ " + ", ".join(pairs) + " }"


def _format_value(value: Any) -> str:
    if isinstance(value, Mapping):
        return _inline_toml(value)
    return str(value).lower() if isinstance(value, bool) else str(value)


def _axes(vary: Any) -> Any:
    """Joins the values of each setting in a dictionary, as `--vary` reads them."""
    if not isinstance(vary, Mapping):
        return vary
    return {
        key: ",".join(map(_format_value, _as_list(values))) for key, values in _plain(vary).items()
    }


def _assignments(values: Mapping[str, Any]) -> list[str]:
    return [f"{key}={_format_value(value)}" for key, value in values.items()]


def _as_files(sources: Any, first: Path) -> list[str]:
    """Writes each dictionary or text to a file that is named like `first`. Other sources stay."""
    arguments = []
    for number, source in enumerate(_as_list(sources), 1):
        if isinstance(source, Mapping):
            is_toml = first.suffix == ".toml"
            source = (tomli_w.dumps(source) if is_toml else "\n".join(_assignments(source))) + "\n"
        # A text has a line break, or begins with `key = `. A name, path or formula does neither.
        if re.search(r'\n|^[\w."-]+ = ', source):
            file = first if number == 1 else first.with_stem(f"{first.stem}-{number}")
            file.write_text(source, "utf-8")
            source = str(file)
        arguments.append(source)
    return arguments


def _command(subcommand: str, source: Any, options: Mapping[str, Any], inputs: Path) -> list[str]:
    """Builds a command line, and writes the files that it reads to the folder `inputs`."""
    command = [_program(), subcommand]
    # An argument that starts with a hyphen would be read as an option.
    for path in _as_files(_plain(source), inputs / _SCENARIO_FILE):
        command.append(os.path.join(os.curdir, path) if path.startswith("-") else path)
    for name, value in _plain(options).items():
        option = "--" + name.rstrip("_").replace("_", "-")
        if name in _FILE_OPTIONS:
            value = _as_files(value, inputs / f"my-{name}{_FILE_OPTIONS[name]}")
        elif isinstance(value, Mapping):
            value = _assignments(value)
        for item in _as_list(value):
            if item is True:
                command.append(option)
            elif item is not False:
                text = str(item)
                command += [f"{option}={text}"] if text.startswith("-") else [option, text]
    return command


def _call(command: list[str], inputs: Path) -> subprocess.CompletedProcess[str]:
    environment = {"ISRLAB_PYTHON": sys.executable, "ISRLAB_FREQUENT_PROGRESS": "1", **os.environ}
    environment["ISRLAB_TEMPORARY_SCENARIO"] = str(inputs / _SCENARIO_FILE)
    # The system closes the command's input when Python ends, even by SIGKILL.
    environment["ISRLAB_EXIT_WITH_INPUT"] = "1"
    with tempfile.TemporaryFile("w+", encoding="utf-8") as stdout:
        streams: dict[str, Any] = {
            "stdin": subprocess.PIPE,
            "stdout": stdout,
            "stderr": subprocess.PIPE,
            # On Windows, Dask writes its messages in the system's code page.
            "errors": "replace",
        }
        with subprocess.Popen(
            command, env=environment, encoding="utf-8", start_new_session=True, **streams
        ) as process:
            try:
                stderr = "".join(_show_progress(process.stderr or ()))
            except BaseException:
                # The command gets one signal, and time to cancel its tasks on a cluster.
                process.terminate()
                if process.stderr:
                    process.stderr.read()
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
            elif "states/s" in line or line.startswith("still "):
                # The size of this work is unknown until it ends.
                bar.bar_format, bar.desc = "{desc}", line.strip()
                bar.update(0)
            else:
                # These notes explain a long wait, so they must not wait for the result.
                if re.match("note: .*(Dask|needs about)", line):
                    bar.write(line, file=sys.stderr, end="")
                yield line


def _failure(process: subprocess.CompletedProcess[str], error: dict[str, Any]) -> Failure:
    return Failure(process.stderr.strip().removeprefix("error: "), process.returncode, error)


def _output(subcommand: str, source: Any, **options: Any) -> str:
    """Runs a command that has no folder of results, and returns what it prints."""
    with tempfile.TemporaryDirectory(prefix="isrlab-") as temporary:
        process = _call(_command(subcommand, source, options, Path(temporary)), Path(temporary))
    if process.returncode != 0:
        raise _failure(process, {})
    return process.stdout


def _run(subcommand: str, source: Any, out: _Path | None = None, **options: Any) -> Result:
    with contextlib.ExitStack() as cleanup:
        temporary = Path(tempfile.mkdtemp(prefix="isrlab-"))
        cleanup.callback(shutil.rmtree, temporary, ignore_errors=True)
        folder = Path(out or temporary / "out")
        options = {**options, "format": "json", "out": folder}
        process = _call(_command(subcommand, source, options, temporary), temporary)
        data = json.loads(process.stdout) if process.stdout.startswith("{") else {"error": {}}
        if "error" in data:
            raise _failure(process, data["error"])
        result = Result(data, folder, re.findall(r"(?m)^note: (.*)", process.stderr))
        result._own(temporary)
        cleanup.pop_all()
        return result
