"""Tests the parts of cli/examples/best-rules.py against its stored table. A whole run is too slow."""

import re
import runpy
import tempfile
import unittest
from pathlib import Path

import pandas as pd

ROOT = Path(__file__).resolve().parents[3]
EXAMPLE = runpy.run_path(str(ROOT / "cli/examples/best-rules.py"))
RULES = pd.read_csv(ROOT / "cli/examples/best-rules.csv")
PASSED = RULES[RULES["outcome"] == "passed"]


class BestRules(unittest.TestCase):
    def test_the_best_rules_and_a_failed_one_have_their_stored_results(self):
        best = EXAMPLE["best_trade_offs"](PASSED)
        times = best[["tolerates_s", "commits_resume_s"]].to_numpy().tolist()
        self.assertEqual(times, [[10, 12.5], [7.5, 10], [5, 7.5]])

        failed = RULES[RULES["outcome"] == "failed"].head(1)
        for _, row in pd.concat([best, failed]).iterrows():
            result = EXAMPLE["check"](rule=EXAMPLE["rule"](*row[EXAMPLE["PARTS"]]))
            self.assertEqual(result, row[list(result)].to_dict())

    def test_the_figure_in_the_documentation_shows_the_stored_table(self):
        with tempfile.TemporaryDirectory() as folder:
            path = Path(folder, "figure.svg")
            EXAMPLE["plot"](PASSED, EXAMPLE["best_trade_offs"](PASSED), path)
            figure = path.read_text("utf-8")
        stored = (ROOT / "docs/findings/best-rules.svg").read_text("utf-8")

        # Positions depend on the machine's fonts, so this compares the texts and counts the marks.
        for pattern in [r">([^<>]+)</text>", r"<use "]:
            self.assertEqual(re.findall(pattern, figure), re.findall(pattern, stored))
