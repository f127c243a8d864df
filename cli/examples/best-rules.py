"""Checks 96 ISR rules, plots their trade-off, and fuzzes the best three.

Install the packages with `pip install "./cli[pandas]" matplotlib`.
The script takes about 7 minutes, and writes best-rules.csv and best-rules.svg to the current folder.
"""

from itertools import product

import isrlab
import matplotlib.pyplot as plt
import pandas as pd

# The grammar. A rule takes one choice from each part. The choice "kafka" is today's behaviour.
CAUGHT_UP = {"kafka": "base", "ticket": "offset >= max(hw, previous_leo)"}
JOINS = {
    "kafka": "base",
    "recent": "base && since_caught_up <= lag_time_max",
    "very recent": "base && since_caught_up <= lag_time_max / 2",
    "this fetch": "base && caught_up",
}
TIMEOUT = {"kafka": "lag_time_max", "3/4": "lag_time_max * 3 / 4", "1/2": "lag_time_max / 2"}
WAITS = {"kafka": "in_isr || since_caught_up <= {timeout}", "only members": "in_isr"}
PERIOD = {"kafka": "lag_time_max / 2", "1/4": "lag_time_max / 4"}
PARTS = ["caught_up", "joins", "timeout", "waits", "period"]

BUILT_IN = {"pre-4485": "before the fix", "proposed-4485": "the ticket's fix", "equal-leo": "today"}
X, Y = "tolerates_s", "commits_resume_s"


def rule(caught_up, joins, timeout, waits, period):
    """Returns the keys of a rule file, for one choice from each part."""
    return {
        "caught.up.now": CAUGHT_UP[caught_up],
        "joins": JOINS[joins],
        "leaves": f"since_caught_up > {TIMEOUT[timeout]} && offset != leo",
        "high.watermark.waits": WAITS[waits].format(timeout=TIMEOUT[timeout]),
        "check.period": PERIOD[period],
    }


def check(**selection):
    """Returns the outcome of a model check, its two worst cases, and the violated properties."""
    # A healthy follower fetches twice within the shortest timeout of the grammar.
    result = isrlab.check("isr", gap="2500ms", strict=True, timeout="20s", quiet=True, **selection)
    cells = {row["property"]: row["results"][0] for row in result.data["sentences"]}

    def seconds(name):
        text = cells[name]["detail"]
        return float(text.removesuffix(" s")) if text.endswith(" s") else None

    violated = [name for name, cell in cells.items() if cell["verdict"] == "violated"]
    return {
        "outcome": result.data["outcome"],
        X: seconds("tolerates"),
        Y: seconds("commits-resume"),
        "violated": " ".join(violated),
    }


def best_trade_offs(passed):
    """Returns a rule for each pair of times that no other pair beats, the most tolerant first."""
    # Among rules with equal times, prefer fewer violated probes, and then fewer changes to Kafka.
    probes = passed["violated"].str.split().str.len()
    changes = (passed[PARTS] != "kafka").sum(axis=1)
    ranked = passed.assign(probes=probes, changes=changes)
    ranked = ranked.sort_values([X, Y, "probes", "changes"], ascending=[False, True, True, True])

    # A less tolerant rule is only worth having if its delay is shorter.
    best = []
    shortest_delay = float("inf")
    for index, delay in ranked[Y].items():
        if delay < shortest_delay:
            best.append(index)
            shortest_delay = delay
    return ranked.loc[best]


def plot(passed, best, path):
    plt.rcParams.update({"svg.fonttype": "none", "svg.hashsalt": "isrlab"})
    figure, axes = plt.subplots(figsize=(7, 4.5), layout="constrained")

    axes.scatter(passed[X], passed[Y], color="#999999", label="rules that pass the model check")
    axes.plot(best[X], best[Y], "o--", color="#0072B2", label="best trade-offs")

    kafka = pd.DataFrame([check(profile=name) for name in BUILT_IN], index=BUILT_IN)
    axes.plot(kafka[X], kafka[Y], "s", color="#D55E00", mfc="none", ms=11, label="Kafka's rules")
    for name, row in kafka.iterrows():
        label = f"{name}: {BUILT_IN[name]}"
        axes.annotate(label, (row[X], row[Y]), (12, 0), textcoords="offset points", va="center")

    axes.set(xlim=(3.5, 14), ylim=(0, 1.1 * kafka[Y].max()), xticks=sorted(set(passed[X])))
    axes.set_xlabel("Time that a follower can pause without being removed, tolerates (s)")
    axes.set_ylabel("Worst delay of a commit, commits-resume (s)")
    axes.set_title("replica.lag.time.max.ms is 10 s; a healthy follower fetches every 2.5 s")
    axes.legend(loc="lower right")
    figure.savefig(path, metadata={"Date": None})


def fuzz(row):
    """Returns the guarantees that a rule violates with a controller and a network."""
    keys = rule(*row[PARTS])
    result = isrlab.fuzz(rule=keys, profile="kafka-4.4", seeds=2048, no_shrink=True, quiet=True)
    violated = sorted({finding["property"] for finding in result.findings})
    return " ".join(violated) or "none"


if __name__ == "__main__":
    choices = product(CAUGHT_UP, JOINS, TIMEOUT, WAITS, PERIOD)
    rules = pd.DataFrame(
        dict(zip(PARTS, choice, strict=True)) | check(rule=rule(*choice)) for choice in choices
    )
    # Save the checks now, so that an error in a later step does not lose them.
    rules.to_csv("best-rules.csv", index=False)
    print(rules["outcome"].value_counts().to_string())

    passed = rules[rules["outcome"] == "passed"]
    best = best_trade_offs(passed)
    plot(passed, best, "best-rules.svg")

    rules["violated_in_fuzzing"] = best.head(3).apply(fuzz, axis=1)
    rules.to_csv("best-rules.csv", index=False)
    print(rules.dropna(subset="violated_in_fuzzing").to_string(index=False))
