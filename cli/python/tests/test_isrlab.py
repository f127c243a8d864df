"""Tests the Python package. Install it, and run `python -m unittest` in this folder."""

import contextlib
import io
import multiprocessing
import os
import pickle
import shutil
import signal
import subprocess
import sys
import sysconfig
import tempfile
import unittest
from datetime import timedelta
from pathlib import Path

import isrlab
import numpy as np
import psutil
from clusters import wait_for

CLUSTER = {
    "title": "A small cluster",
    "duration": "60s",
    "brokers": 3,
    "compare": ["kafka-4.4"],
    "topic": [{"name": "orders", "replication.factor": 3, "min.insync.replicas": 2}],
    "producer": [{"name": "app", "acks": "all", "rate": "100/s"}],
    "fault": [{"name": "killed", "kind": "crash", "broker": 1, "at": "20s"}],
}
SLACK = {"name": "slack", "base": "pre-4485", "caught.up.now": "lag <= 2"}
MIRRORED = {
    "title": "A mirror",
    "duration": "5s",
    "brokers": 3,
    "topic": [{"name": "orders", "replicas": [1]}, {"name": "copy", "replicas": [1]}],
    "producer": [{"name": "app", "topic": "orders", "rate": "5/s"}],
    "mirror": [{"name": "m", "source": "orders", "target": "copy"}],
}


def has_ended(process):
    try:
        return process.status() == psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return True


class Package(unittest.TestCase):
    def test_a_folder_is_repeated(self):
        first = isrlab.replay({**CLUSTER, "duration": "3s", "fault": []})
        again = isrlab.replay(first.folder)
        self.assertTrue(again.data["repetition"]["identical"])
        self.assertTrue(again.table("summary").equals(first.table("summary")))

    def test_a_dictionary_is_a_scenario_and_tables_are_frames(self):
        result = isrlab.replay(CLUSTER, set={"broker.session.timeout.ms": "6s"})
        self.assertTrue(result.held)
        self.assertRegex(result.verdict, "^Done")
        changes = result.table("isr_changes")
        self.assertEqual(set(changes["change"]), {"shrink"})
        self.assertIn("<svg", result._repr_html_())
        with self.assertRaisesRegex(KeyError, "there are .*summary"):
            result.table("none")

    def test_a_dictionary_is_the_value_of_a_setting(self):
        latency = {"kind": "exponential", "mean": "2ms"}
        as_option = isrlab.replay(CLUSTER, set={"link.follower.latency": latency})
        in_file = isrlab.replay({**CLUSTER, "link": {"follower": {"latency": latency}}})
        self.assertTrue(as_option.table("summary").equals(in_file.table("summary")))

    def test_a_recorded_workload_is_in_the_working_folder(self):
        arrivals = {"kind": "recorded", "file": "trace.csv"}
        scenario = {**CLUSTER, "producer": [{"name": "app", "arrivals": arrivals}]}
        with tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as cleanup:
            cleanup.callback(os.chdir, Path.cwd())
            os.chdir(folder)
            Path("trace.csv").write_text("time_s\n1\n21\n70\n", "utf-8")
            result = isrlab.sweep(scenario, vary={"producer.acks": [1, "all"]}, seeds=1)
        self.assertEqual(result.table("producers")["records_offered"].tolist(), [2, 2])
        self.assertIn("leaves out 1 of 3 rows", " ".join(str(result).split()))

    def test_a_result_prints_like_the_command(self):
        for flags in ([], ["--verbose"]):
            with tempfile.TemporaryDirectory() as folder:
                result = isrlab.replay("broker-killed", out=folder, verbose=bool(flags))
                command = [isrlab._program(), "replay", "broker-killed", "--out", folder, *flags]
                self.assertEqual(f"{result}\n", subprocess.check_output(command, encoding="utf-8"))

    def test_a_test_is_strict_and_tries_further_seeds(self):
        cases = Path(__file__).parents[2] / "tests" / "defaults"
        for name, word in [
            ("split-outage", "Failed"),
            ("one-seed", "Failed"),
            ("unused-fault", "Incomplete"),
        ]:
            result = isrlab.replay(cases / f"{name}.toml")
            self.assertFalse(result)
            self.assertRegex(result.verdict, f"^{word}")

    def test_a_result_is_true_only_if_it_held(self):
        expect = [{"that": "brief", "holds": "unavailable_ms_max <= 7s"}]
        failed = isrlab.replay({**CLUSTER, "expect": expect})
        self.assertEqual((bool(failed), failed.verdict), (False, "Failed: 1 expectation."))
        short = {"broker.session.timeout.ms": "3s"}
        self.assertTrue(isrlab.replay({**CLUSTER, "expect": expect}, set=short))

    def test_a_result_prints_the_notes_on_its_input(self):
        result = isrlab.replay(CLUSTER, set={"broker.session.timeout.ms": "9s"}, duration="21s")
        self.assertRegex(str(result), "^note: .* changes nothing")

    def test_a_notebook_shows_the_counterexample(self):
        result = isrlab.check("isr", rule=SLACK, property="stays-in-isr")
        self.assertFalse(result.held)
        self.assertIn("The leader appends records 0 to 2", result._repr_html_())
        self.assertRegex(result._repr_html_(), r"(?s)Guarantees.*Counterexample to stays-in-isr")

    def test_rules_can_be_dictionaries_texts_and_names(self):
        rules = [isrlab.show("hybrid"), 'leaves = "lag > 9"', SLACK, "hybrid"]
        profiles = isrlab.replay(CLUSTER, rule=rules).table("summary")["profile"]
        names = {profile.split("+")[-1] for profile in profiles}
        self.assertEqual(names, {"kafka-4.4", "my-rule", "my-rule-2", "slack", "hybrid"})

    def test_invariants_and_properties_can_be_dictionaries(self):
        result = isrlab.replay(
            CLUSTER,
            invariants={"invariant": [{"name": "full", "condition": "isr_size == 3"}]},
            properties={"broker.session.timeout.ms": 4000},
        )
        self.assertEqual([finding["property"] for finding in result.findings], ["full"])
        self.assertLess(result.table("summary")["unavailable_ms_max"].item(), 6000)

    def test_durations_can_be_computed(self):
        scenario = {**CLUSTER, "duration": timedelta(seconds=1), "fault": []}
        for values, expected_ms in [
            ([f"{x}ms" for x in np.geomspace(10, 100, 3)], [10, 31.622777, 100]),
            ([timedelta(microseconds=1500), timedelta(seconds=0.1)], [1.5, 100]),
            (np.array([2_000_000, 3_000_000], "timedelta64[ns]"), [2, 3]),
        ]:
            runs = isrlab.sweep(scenario, vary={"link.follower.latency": values}).table("summary")
            self.assertEqual(runs["link.follower.latency_ms"].tolist(), expected_ms)

    def test_a_sweep_finds_a_threshold(self):
        key = "min.insync.replicas"
        scenario = {**CLUSTER, "topic": [{"name": "orders", "replication.factor": 3}]}
        result = isrlab.sweep(scenario, find={key: (1, 3)}, where="unavailable_ms_max > 20s")
        (row,) = result.table("thresholds").to_dict("records")
        self.assertEqual((row[key], row[f"{key}_low"], row["result"]), (3, 2, "rising"))
        self.assertTrue(result.held)

    def test_numbers_can_come_from_numpy(self):
        key = "broker.session.timeout.ms"
        result = isrlab.sweep(CLUSTER, vary={key: np.linspace(6000, 9000, 2)}, seeds=np.int64(1))
        self.assertEqual(result.table("summary")[key].tolist(), [6000, 9000])

    def test_files_outlive_a_result_only_if_their_paths_were_requested(self):
        self.assertIn("<svg", isrlab.replay(CLUSTER).figures[0].read_text("utf-8"))
        self.assertTrue((isrlab.replay(CLUSTER).folder / "report.html").exists())
        self.assertFalse(isrlab.replay(CLUSTER)._folder.exists())

    def test_a_pool_returns_results_and_failures(self):
        with multiprocessing.get_context("spawn").Pool(1) as pool:
            result = pool.apply_async(isrlab.replay, [CLUSTER]).get(timeout=120)
            with self.assertRaisesRegex(isrlab.Failure, "durration") as caught:
                pool.map_async(isrlab.replay, ['durration = "3s"']).get(timeout=120)
        self.assertEqual(result.table("producers")["producer"].tolist(), ["app"])
        self.assertEqual(Path(result.data["folder"]), result._folder)
        error = caught.exception
        self.assertEqual((error.exit_code, error.error["key"]), (2, "durration"))

    def test_a_pickled_result_leaves_the_users_folder_alone(self):
        with tempfile.TemporaryDirectory() as folder:
            copy = pickle.loads(pickle.dumps(isrlab.replay(CLUSTER, out=folder)))
            self.assertEqual(copy._folder, Path(folder))
            del copy
            self.assertTrue(Path(folder, "summary.csv").exists())

    def test_the_command_ends_with_python(self):
        script = "import isrlab; isrlab.sweep('flapping-map', duration='100h', threads=1)"
        for name in {"SIGTERM", "SIGHUP", "SIGKILL"} & set(dir(signal)):
            with tempfile.TemporaryDirectory() as folder:
                environment = {**os.environ, "TMPDIR": folder}
                with psutil.Popen([sys.executable, "-c", script], env=environment) as python:
                    wait_for(lambda root=Path(folder): list(root.glob("*/out/parts")), "the sweep")
                    (command,) = (
                        child for child in python.children() if "sweep" in child.cmdline()
                    )
                    python.send_signal(getattr(signal, name))
                try:
                    wait_for(lambda ended=command: has_ended(ended), "the end of the sweep", 30)
                except TimeoutError:
                    command.kill()
                    raise

    def test_values_and_files_can_start_with_a_hyphen(self):
        with tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as cleanup:
            cleanup.callback(os.chdir, Path.cwd())
            os.chdir(folder)
            Path("-mine.toml").write_text(isrlab.tomli_w.dumps(MIRRORED), "utf-8")
            result = isrlab.replay("-mine.toml", rule="-1 + end_offset - lro", out="-out")
            self.assertIn("custom", set(result.table("formulas")["formula"]))
            self.assertIn('--rule="-1 + end_offset - lro"', result.data["command"])

    def test_the_program_is_found_where_the_installer_put_it(self):
        """The layout is that of `pip install --user`."""
        with tempfile.TemporaryDirectory() as folder:
            site = Path(folder, "lib/python3/site-packages")
            shutil.copytree(Path(isrlab.__file__).parent, site / "isrlab")
            program = Path(folder, "bin", "isrlab" + sysconfig.get_config_var("EXE"))
            program.parent.mkdir()
            program.touch(0o755)
            (site / "isrlab-1.dist-info").mkdir()
            (site / "isrlab-1.dist-info/RECORD").write_text(f"../../../bin/{program.name},,\n")
            environment = {**os.environ, "PYTHONPATH": str(site), "ISRLAB": ""}
            script = [sys.executable, "-c", "import isrlab; print(isrlab._program())"]
            found = subprocess.check_output(script, env=environment, text=True)
            self.assertTrue(program.samefile(found.strip()))

    def test_a_trace_is_a_frame(self):
        events = isrlab.trace(CLUSTER, kind="sent", from_="1s", to=timedelta(seconds=2))
        self.assertEqual(set(events["kind"]), {"sent"})
        self.assertTrue(events["time_ms"].between(1000, 2000).all())
        with self.assertRaisesRegex(isrlab.Failure, "broker-killed"):
            isrlab.trace("broker-kiled")

    def test_a_search_needs_no_scenario(self):
        result = isrlab.fuzz(seeds=20, no_shrink=True, set={"fuzz.kinds": "crash,pause"})
        self.assertEqual(result.data["runs_finished"], 20)
        faults = result.table("checks").query("kind == 'probe'")
        self.assertEqual(sorted(faults["name"]), ["crash", "pause"])

    def test_the_worst_faults_are_a_table(self):
        quiet = {**CLUSTER, "producer": [{"name": "app", "rate": "2/s"}]}
        result = isrlab.worst(quiet, seeds=1, set={"fuzz.kinds": "crash"})
        outages = result.table("worst").set_index("fault")["unavailable_ms_max"]
        self.assertEqual(outages.idxmax(), "broker-crash")

        slower = {"fuzz.kinds": "crash", "broker.session.timeout.ms": "18s"}
        changed = isrlab.worst(quiet, seeds=1, set=slower, baseline=result)
        self.assertFalse(changed)
        self.assertEqual(changed.data["baseline"]["worse"][0]["fault"], "broker-crash")

    def test_a_wide_cluster_is_reduced(self):
        wide = {**CLUSTER, "topic": [{"name": "orders", "partitions": 90, "replication.factor": 3}]}
        result = isrlab.replay(wide, reduce=True, seed=1)
        self.assertEqual(result.data["reduction"]["kept"]["partitions"], 3)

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
            Path(__file__).parents[3] / "kafka/logs/reports/tests/logs/cases/time-slashes.log"
        )
        self.assertIn("1 ISR removal and 1 ISR addition", result.summary[0])
        self.assertEqual(set(result.table("isr_changes")["change"]), {"shrink", "expand"})

    def test_a_long_sweep_shows_a_bar_and_can_be_interrupted(self):
        class Screen(io.StringIO):
            def write(self, text):
                if "of 208000 runs" in text:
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
