"""Tests the Python package. Install it, and run `python -m unittest` in this folder."""

import contextlib
import io
import unittest
from pathlib import Path

import isrlab

CLUSTER = {
    "title": "A small cluster",
    "duration": "60s",
    "brokers": 3,
    "compare": ["kafka-4.4"],
    "topic": [{"name": "orders", "replication.factor": 3, "min.insync.replicas": 2}],
    "producer": [{"name": "app", "acks": "all", "rate": "100/s"}],
    "fault": [{"name": "killed", "kind": "crash", "broker": 1, "at": "20s"}],
}


class Package(unittest.TestCase):
    def test_a_dictionary_is_a_scenario_and_tables_are_frames(self):
        result = isrlab.replay(CLUSTER, set={"broker.session.timeout.ms": "6s"})
        self.assertTrue(result.held)
        self.assertIn("Records waited for up to", result.verdict)
        changes = result.table("isr_changes")
        self.assertEqual(set(changes["change"]), {"shrink"})
        self.assertIn("<svg", result._repr_html_())
        with self.assertRaisesRegex(KeyError, "there are .*summary"):
            result.table("none")

    def test_a_search_needs_no_scenario(self):
        result = isrlab.fuzz(seeds=20, no_shrink=True, set={"fuzz.kinds": "crash,pause"})
        self.assertEqual(result.data["runs_finished"], 20)
        faults = result.table("checks").query("kind == 'probe'")
        self.assertEqual(sorted(faults["name"]), ["crash", "pause"])

    def test_a_longer_session_makes_the_outage_longer(self):
        result = isrlab.sweep(
            CLUSTER, vary={"broker.session.timeout.ms": ["6s", "12s"]}, plot="unavailable_ms_max"
        )
        cells = result.table("cells")
        outage = cells[cells["metric"] == "unavailable_ms_max"]["mean"].tolist()
        self.assertLess(outage[0] + 5_000, outage[1])

    def test_a_diagnostic_has_file_line_and_key(self):
        with self.assertRaises(isrlab.Failure) as caught:
            isrlab.replay('title = "x"\ndurration = "3s"\n')
        error = caught.exception.error
        self.assertEqual(error["key"], "durration")
        self.assertEqual((error["line"], caught.exception.exit_code), (2, 2))
        self.assertIn("duration", error["help"])

    def test_a_release_selects_a_profile(self):
        result = isrlab.replay(CLUSTER, profile="kafka-3.9.1")
        self.assertEqual(set(result.table("summary")["profile"]), {"kafka-3.9"})
        self.assertIn("selects the profile kafka-3.9", result.notes[0])

    def test_logs_are_read(self):
        result = isrlab.logs(
            Path(__file__).parents[3] / "reports/tests/logs/cases/time-slashes.log"
        )
        self.assertIn("1 ISR removal and 1 ISR addition", result.verdict)
        self.assertEqual(set(result.table("isr_changes")["change"]), {"shrink", "expand"})

    def test_a_long_sweep_shows_a_bar_and_can_be_interrupted(self):
        class Screen(io.StringIO):
            def write(self, text):
                if "of 256000 runs" in text:
                    raise KeyboardInterrupt

        with contextlib.redirect_stderr(Screen()), self.assertRaises(KeyboardInterrupt):
            isrlab.sweep("flapping-map", seeds=1000)

    def test_a_shrunk_scenario_can_be_replayed(self):
        result = isrlab.shrink("acks-one-loses")
        self.assertLess(result.data["after"]["records"], result.data["before"]["records"])
        checks = isrlab.replay(result.data["toml"]).table("checks")
        self.assertIn("acks=1", set(checks["allowed_by"]))

    def test_models_are_checked(self):
        result = isrlab.check("timestamps")
        self.assertTrue(result.held)
        self.assertIn("rejected-leaves-log", {cell["property"] for cell in result.data["matrix"]})


if __name__ == "__main__":
    unittest.main()
