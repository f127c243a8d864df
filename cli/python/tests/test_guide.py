"""Runs the pytest example of `docs/guides/testing.md`, with and without the failing change."""

import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import isrlab

PAGE = (Path(__file__).resolve().parents[3] / "docs/guides/testing.md").read_text("utf-8")
EXAMPLE = re.search(r"```python\n(.*?)```", PAGE, re.DOTALL)[1]


def run_pytest(source):
    with tempfile.TemporaryDirectory() as folder:
        options = {"cwd": folder, "capture_output": True, "encoding": "utf-8"}
        subprocess.run([isrlab._program(), "init"], check=True, **options)
        Path(folder, "test_kafka.py").write_text(source, "utf-8")
        return subprocess.run([sys.executable, "-m", "pytest"], **options)


class Guide(unittest.TestCase):
    def test_the_example_passes(self):
        process = run_pytest(EXAMPLE)
        self.assertEqual(process.returncode, 0, process.stdout + process.stderr)

    def test_the_named_change_makes_it_fail(self):
        old, new = re.search(r"Change `(.*?)` to `(.*?)`", PAGE).groups()
        process = run_pytest(EXAMPLE.replace(old, new))
        self.assertEqual(process.returncode, 1, process.stdout + process.stderr)
        self.assertIn("✗ no outage lasts longer than 15 s", process.stdout)
        self.assertRegex(process.stdout, "repeat +isrlab replay mine.toml")
