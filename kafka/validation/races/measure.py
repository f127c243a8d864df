"""Prints measured.csv from the logs that the commands in README.md leave."""

import re
import sys
from datetime import datetime, timedelta
from pathlib import Path

EPOCH = datetime(1970, 1, 1)


def bursts(run, pattern, gap_ms):
    """Returns groups of (ms, node, match) that are at least `gap_ms` apart."""
    lines = []
    for log in run.glob("run-1/[0-9].log"):
        for line in log.read_text().splitlines():
            if match := re.search(pattern, line):
                time = datetime.strptime(line[1:24], "%Y-%m-%d %H:%M:%S,%f")
                lines.append(((time - EPOCH) // timedelta(milliseconds=1), log.stem, match))
    groups = []
    for line in sorted(lines, key=lambda line: line[0]):
        if not groups or line[0] - groups[-1][-1][0] >= gap_ms:
            groups.append([])
        groups[-1].append(line)
    return groups


def spans(group):
    """Returns the times of each node's first and last line."""
    nodes = sorted({node for _, node, _ in group})
    times = [[ms for ms, node, _ in group if node == wanted] for wanted in nodes]
    return [(own[0], own[-1]) for own in times]


def measure(runs):
    pattern = r"Transitioning 1 partition|Started fetchers"
    # The first group creates the topic. An election has five lines.
    groups = [group for group in bursts(runs / "election-1", pattern, 300)[1:] if len(group) == 5]
    starts = [[first for first, _ in spans(group)] for group in groups]
    yield "election-1", "ms between the first and last broker", [max(s) - min(s) for s in starts]
    times = [last - first for group in groups for first, last in spans(group) if last > first]
    yield "election-1", "ms to become a follower", times
    groups = bursts(runs / "shutdowns", r"state\.change\.logger", 2000)[-2:]
    times = [last - first for group in groups for first, last in spans(group)]
    yield "shutdowns", "ms of a broker for 600 partitions", times
    pattern = r"Shutting down broker|Controlled shutdown succeeded"
    groups = bursts(runs / "shutdowns-2.8.2", pattern, 3000)
    yield (
        "shutdowns",
        "ms of the 2.8.2 controller",
        [group[-1][0] - group[0][0] for group in groups],
    )
    for name in ["paused-leader-acks-1", "paused-leader-acks-all"]:
        groups = bursts(runs / name, r"Shrinking ISR.*", 1000)
        yield name, "removals", [sum(m[0].count("brokerId") for *_, m in group) for group in groups]
        yield (
            name,
            "ms from first to last removal",
            [group[-1][0] - group[0][0] for group in groups],
        )
    groups = bursts(runs / "paused-controller", r"Fencing broker", 1000)
    yield "paused-controller", "fenced after the pauses with any", [len(group) for group in groups]


print("scenario,quantity,values")
for scenario, quantity, values in measure(Path(sys.argv[1])):
    print(f"{scenario},{quantity},{' '.join(map(str, values))}")
