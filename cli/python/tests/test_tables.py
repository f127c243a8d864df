"""Reads the CSV files with pandas and polars, and recomputes the statistics of a sweep."""

import tempfile
import unittest
from pathlib import Path

import isrlab
import pandas as pd
import polars as pl

KEYS = ["profile", "producer.p.arrivals.rate_per_s", "link.follower.latency.median_ms"]


class Tables(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        vary = {
            "producer.p.arrivals.rate": ["10/s", "40/s", "80/s"],
            "link.follower.latency.median": ["25ms", "62.5ms"],
        }
        isrlab.sweep("flapping-map", vary=vary, seeds=5, duration="10m", out=cls.folder)
        cls.runs = pd.read_csv(cls.folder / "summary.csv")
        cls.cells = pd.read_csv(cls.folder / "cells.csv")

    def statistics(self, metric):
        return self.cells[self.cells["metric"] == metric].set_index(KEYS).sort_index()

    def test_both_libraries_read_every_row(self):
        self.assertEqual(len(self.runs), 60)
        runs = pl.scan_csv(self.folder / "summary.csv", infer_schema_length=None)
        self.assertEqual(runs.group_by(KEYS).len().collect()["len"].to_list(), [5] * 12)
        cells = pl.read_csv(self.folder / "cells.csv", infer_schema_length=None)
        self.assertEqual(cells.height, len(self.cells))

    def test_pandas_computes_the_same_statistics(self):
        flaps = self.runs.groupby(KEYS)["isr_flaps"]
        expected = flaps.agg(mean="mean", standard_deviation="std", p50="median")
        actual = self.statistics("isr_flaps")[expected.columns]
        pd.testing.assert_frame_equal(actual, expected, check_dtype=False, rtol=0, atol=1e-8)

    def test_the_cells_form_a_grid(self):
        grid = self.statistics("isr_flaps").loc["pre-4485"]["mean"].unstack()
        self.assertEqual(grid.shape, (3, 2))
        self.assertEqual(grid.loc[10, 25], 0)
        self.assertGreater(grid.loc[40, 62.5], 1)

    def test_a_proportion_is_uncertain_even_if_all_runs_agree(self):
        flapped = self.statistics("flapped")
        self.assertLessEqual({0, 1}, set(flapped["mean"]))
        self.assertTrue((flapped["interval_low"] < flapped["interval_high"]).all())

    def test_the_timeline_shows_why_followers_are_removed(self):
        timeline = isrlab.replay("kafka-4485").table("timeline")
        longest = timeline.groupby("profile")["lag_ms"].max()
        self.assertGreater(longest["pre-4485"], 10_000)
        self.assertLess(longest["post-4485"], 10_000)


class Names(unittest.TestCase):
    def scenario(self, name):
        return {
            "title": "Names",
            "duration": "5s",
            "brokers": 3,
            "topic": [{"name": name, "replication.factor": 3}, {"name": "copy", "replicas": [1]}],
            "producer": [{"name": name, "topic": name, "rate": "5/s"}],
            "mirror": [{"name": name, "source": name, "target": "copy"}],
            "fault": [{"name": name, "kind": "shutdown", "broker": 1, "at": "1s"}],
        }

    def assert_names_are_text(self, result, names):
        """Looks for the names in every column of every table, and returns the columns with any."""
        columns = set()
        for table in result.tables:
            frame = result.table(table)
            cells = pd.read_csv(result.folder / f"{table}.csv", dtype=str, na_filter=False)
            for column in cells:
                written = cells[column].str.removeprefix("'")
                is_name = written.isin(names)
                if is_name.any():
                    columns.add(column)
                    self.assertEqual(list(frame[column][is_name]), list(written[is_name]), column)
        return columns

    def test_names_stay_text_in_every_table(self):
        for name in ["007", "NA", "1e3", "True", "None", "987654", "-clicks"]:
            with self.subTest(name):
                result = isrlab.replay(
                    self.scenario(name), rule={"name": name, "lag": "end_offset - lro"}
                )
                columns = self.assert_names_are_text(result, [name])
                self.assertLessEqual({"topic", "producer", "fault", "actor", "formula"}, columns)

    def test_an_isr_of_one_broker_is_text_like_a_larger_one(self):
        scenario = self.scenario("orders")
        scenario["topic"][0] = {"name": "orders", "replicas": [1, 2]}
        changes = isrlab.replay(scenario).table("isr_changes")
        self.assertEqual((changes["old_isr"][0], changes["new_isr"][0]), ("1;2", "2"))

    def test_a_list_of_one_broker_is_text_and_numbers_are_numbers(self):
        scenario = self.scenario("orders")
        scenario["topic"][0] = {"name": "orders", "replicas": [1, 2]}
        scenario["fault"] = [
            {"name": "7", "kind": "reassignment", "topic": "orders", "add": 3, "at": "1s"}
        ]
        events = isrlab.replay(scenario).table("events")
        self.assertEqual(list(events["added"].dropna()), ["3"])
        self.assertEqual(set(events["fault"].dropna()), {"7"})
        self.assertEqual((events["time_ms"].dtype, events["leo"].dtype), (float, float))

    def test_varied_names_stay_text_and_other_values_keep_their_types(self):
        for names in [["007", "1e3"], ["true", "false"]]:
            scenario = {
                "title": "Names",
                "duration": "1s",
                "brokers": 3,
                "topic": [{"name": name, "replicas": [1]} for name in names],
                "producer": [{"name": "app", "topic": names[0], "rate": "5/s"}],
            }
            vary = {"producer.app.topic": names, "unclean.leader.election.enable": [True, False]}
            runs = isrlab.sweep(scenario, vary=vary, seeds=1).table("summary")
            self.assertEqual(set(runs["producer.app.topic"]), set(names))
            self.assertEqual(runs["unclean.leader.election.enable"].dtype, bool)
            self.assertEqual(runs["records_acked"].dtype, int)
            self.assertEqual(runs["isr_shrink_first_ms"].dtype, float)
            self.assertTrue(runs["isr_shrink_first_ms"].isna().all())
