#!/usr/bin/env python3
"""Runs Kafka's tests and ours in several configurations, and compares the failures with failures.tsv.

    kafka/tests/check.py [CONFIGURATION...]

A configuration is `none`, `all` or the name of one fix. Without arguments, every configuration runs.
"""

import csv
import os
import re
import subprocess
import sys
import tempfile
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from xml.etree import ElementTree

HERE = Path(__file__).resolve().parent
FIXES_SOURCE = Path(os.environ.get("FIXES") or HERE.parent / "validation/java/Fixes.java")
FIXES = re.findall(r'case "([a-z-]+)" ->', FIXES_SOURCE.read_text())
OUR_CLASSES = {path.stem for path in HERE.glob("*Test.java")}
# Each JVM can take 2 GB.
PARALLEL_RUNS = 2


@dataclass
class Result:
    # The class without its package, and the method: `SenderTest.testRetries`.
    test: str
    # `passed`, `failed` or `skipped`. A test is skipped if it is disabled, or an assumption is false.
    status: str
    # The exception with its stack trace.
    details: str

    def is_ours(self):
        return self.test.split(".")[0] in OUR_CLASSES


@dataclass
class ListedFailure:
    """A row of failures.tsv. README.md explains the columns."""

    test: str
    when: str
    message: str
    reason: str

    def applies(self, fixes):
        keyword, *names = self.when.split()
        has_named_fix = any(name in fixes for name in names)
        return {"always": True, "with": has_named_fix, "without": not has_named_fix}[keyword]


def read_listed_failures():
    with open(HERE / "failures.tsv", newline="") as file:
        rows = csv.DictReader(file, delimiter="\t", quoting=csv.QUOTE_NONE)
        failures = [ListedFailure(**row) for row in rows]

    for failure in failures:
        if not (failure.when and failure.message and failure.reason):
            sys.exit(f"error: failures.tsv: {failure.test} needs all four columns")
        keyword, *names = failure.when.split()
        has_fixes = keyword in ("with", "without") and names and set(names) <= set(FIXES)
        if failure.when != "always" and not has_fixes:
            sys.exit(
                f'error: failures.tsv: invalid condition "{failure.when}"; '
                "accepted are always, with FIX... and without FIX..."
            )
    return failures


def fixes_of(configuration):
    return {"none": [], "all": FIXES}.get(configuration, [configuration])


def run_tests(configuration):
    """Returns one result for each test. Exits if the tests could not run."""
    groups = "affected" if configuration in FIXES else "kafka,ours"
    with tempfile.TemporaryDirectory() as reports:
        process = subprocess.run(
            [HERE / "run", groups, *fixes_of(configuration)],
            env={**os.environ, "REPORTS": reports},
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )
        report = Path(reports, "TEST-junit-jupiter.xml")
        if process.returncode not in (0, 1) or not report.exists():
            sys.exit(f"{process.stdout}\nerror: the tests of {configuration} could not run")
        results = [read_result(case) for case in ElementTree.parse(report).iter("testcase")]

    if process.returncode == 1 and all(result.status != "failed" for result in results):
        sys.exit(f"{process.stdout}\nerror: JUnit failed outside of the tests of {configuration}")
    return results


def read_result(case):
    class_name = case.get("classname").rsplit(".", 1)[-1]
    method = case.get("name").split("(")[0]
    test = f"{class_name}.{method}"
    for tag, status in (("failure", "failed"), ("error", "failed"), ("skipped", "skipped")):
        element = case.find(tag)
        if element is not None:
            return Result(test, status, element.text or "")
    return Result(test, "passed", "")


def compare_with_list(configuration, results, listed_failures):
    """Yields a problem for each unlisted failure, and for each listed failure that did not occur."""
    expected = [failure for failure in listed_failures if failure.applies(fixes_of(configuration))]
    for result in results:
        messages = [failure.message for failure in expected if failure.test == result.test]
        if result.status == "passed":
            if messages:
                yield f"{result.test} passed, but failures.tsv lists it"
        elif not any(message in result.details for message in messages):
            yield f"{result.test} {result.status}, but failures.tsv does not list this:\n{result.details}"

    # A run with one fix omits the groups that the fix does not affect.
    executed = {result.test for result in results}
    for failure in expected:
        must_run = configuration not in FIXES or configuration in failure.when.split()
        if must_run and failure.test not in executed:
            yield f"{failure.test} did not run, but failures.tsv lists it"


def check_bug_tests(configuration, results):
    """Yields a problem unless each test of a bug fails on the release, and passes with its own fix."""
    bug_tests = [result for result in results if result.is_ours() and "BugsTest." in result.test]
    if configuration == "none":
        for result in bug_tests:
            if result.status != "failed":
                yield f"{result.test} must fail without a fix"
    elif configuration in FIXES:
        prefix = "test" + configuration.title().replace("-", "")
        own_tests = [result for result in bug_tests if f".{prefix}" in result.test]
        if not own_tests:
            yield f"no test of ours ran whose name starts with {prefix}"
        for result in own_tests:
            if result.status != "passed":
                yield f"{result.test} must pass with its own fix"


def judge(configuration, results, listed_failures):
    """Prints the counts of a run, and returns its problems."""
    problems = [
        *compare_with_list(configuration, results, listed_failures),
        *check_bug_tests(configuration, results),
    ]

    columns = []
    for owner, is_ours in (("Kafka's", False), ("our", True)):
        counts = Counter(result.status for result in results if result.is_ours() == is_ours)
        columns.append(
            f"{owner} tests: {counts['passed']:3} passed, {counts['failed']:2} failed, "
            f"{counts['skipped']} skipped"
        )
        if counts["passed"] + counts["failed"] == 0:
            problems.append(f"none of {owner} tests ran")

    print(f"{configuration:25}", "   ".join(columns), flush=True)
    return problems


def main():
    accepted = ["none", "all", *FIXES]
    configurations = sys.argv[1:] or accepted
    for configuration in configurations:
        if configuration not in accepted:
            sys.exit(
                f'error: unknown configuration "{configuration}"; accepted are {", ".join(accepted)}'
            )
    listed_failures = read_listed_failures()

    # The first run downloads and compiles for all others, so it runs alone.
    def results_in_order():
        yield run_tests(configurations[0])
        with ThreadPoolExecutor(PARALLEL_RUNS) as pool:
            yield from pool.map(run_tests, configurations[1:])

    has_problem = False
    for configuration, results in zip(configurations, results_in_order(), strict=True):
        for problem in judge(configuration, results, listed_failures):
            print(f"error: {configuration}: {problem}", flush=True)
            has_problem = True
    return 1 if has_problem else 0


if __name__ == "__main__":
    sys.exit(main())
