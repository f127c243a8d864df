//! Lists what the benchmark measures. A command's files are in `workloads`, or come from [`inputs`].

use crate::inputs;
use crate::measure::{Text, Work};

/// A piece of work, and the work that it is compared with.
pub(crate) struct Row {
    pub(crate) group: &'static str,
    pub(crate) work: Work,
    pub(crate) reference: Option<Work>,
}

/// The group that is measured without a filter.
pub(crate) const DEFAULT_GROUP: &str = "typical";

const TYPICAL: [&str; 16] = [
    "replay kafka-4485",
    "replay kafka-4485 --profile post-4485",
    "replay wide.toml",
    "replay production.toml",
    "fuzz --profile kafka-4.4 --seeds 768 --no-shrink",
    "sweep map.toml",
    "worst payments.toml",
    "worst zones.toml",
    "worst zones.toml --set brokers=60",
    "trace kafka-4485 --from 0s --to 10s",
    "check isr --format json",
    "check cluster --format json",
    "check mirror-lag",
    "check share-lag",
    "check share-lag --rule clamp.toml --condition deletion --allow all",
    "check timestamps",
];

const LONG: [&str; 13] = [
    "replay rolling.toml",
    "replay many-partitions.toml",
    "replay broker-replaced.toml",
    "replay small-faulty.toml",
    "replay small-faulty.toml --profile kafka-4.4 --rule equal-leo",
    "worst payments.toml --faults 2",
    "fuzz fuzz.toml --seeds 16384 --no-shrink",
    "check cluster --disk-losses 1 --every-order",
    "check cluster --search stale-fetch-offset-fixed",
    "check cluster --search kafka-4.4-fixed",
    // The onset of flapping, in the same range: in steps of 40 %, by a search, and in steps of 5 %. The last takes several minutes.
    "sweep flapping-map",
    "sweep flapping-map --find producer.p.arrivals.rate=90/s..5600/s --where isr_shrinks>0",
    "sweep flapping-map --vary producer.p.arrivals.rate=90/s..5600/s/86/log \
     --vary link.follower.latency.median=1.75ms,2.5ms,3.5ms,5ms,7ms,10ms,14ms,20ms",
];

const COMPANY: [&str; 4] = [
    "replay company.toml --seed 1",
    "replay company-rack.toml --seed 1",
    "worst company.toml --reduce",
    "fuzz company.toml --reduce --seeds 200",
];

/// Each command, and a command that should cost about as much, or a tenth of it.
const GROWTH: [[&str; 2]; 7] = [
    [
        "sweep limits-8000.toml --seeds 1 --vary broker.session.timeout.ms=6s,9s --no-files",
        "sweep limits-1000.toml --seeds 1 --vary broker.session.timeout.ms=6s,9s --no-files",
    ],
    [
        "replay recorded.toml --set producer.app.count=1000",
        "replay recorded.toml",
    ],
    [
        "sweep recorded.toml --seeds 1 --vary broker.session.timeout.ms=5s..104s/100",
        "sweep recorded.toml --seeds 100",
    ],
    [
        "replay crash.toml",
        "replay crash.toml --set topic.orders.partitions=10000",
    ],
    ["logs changes.log --out out", "logs changes.log"],
    ["replay mirror.toml", "replay consumer.toml"],
    ["replay share-group.toml", "replay consumer.toml"],
];

/// Each command and the same call in Python. `@` stands for the size of the input.
const SCALED: [[&str; 2]; 9] = [
    [
        "replay shop-@.toml",
        "replay('shop-@.toml', threads=1).table('timeline')",
    ],
    [
        "replay failing-@.toml",
        "replay('failing-@.toml', threads=1).findings",
    ],
    [
        "sweep shop-@.toml --seeds 4 --vary broker.session.timeout.ms=6s,9s",
        "sweep('shop-@.toml', seeds=4, vary={'broker.session.timeout.ms': ['6s', '9s']}, threads=1).table('cells')",
    ],
    [
        "sweep shop-@.toml --find broker.session.timeout.ms=4s..18s --where unavailable_ms_max>9s",
        "sweep('shop-@.toml', find={'broker.session.timeout.ms': ('4s', '18s')}, where='unavailable_ms_max>9s', threads=1).table('thresholds')",
    ],
    [
        "worst shop-@.toml",
        "worst('shop-@.toml', threads=1).table('worst')",
    ],
    [
        "fuzz shop-@.toml --seeds 8 --no-shrink",
        "fuzz('shop-@.toml', seeds=8, no_shrink=True, threads=1).findings",
    ],
    ["shrink failing-@.toml", "shrink('failing-@.toml').data"],
    [
        "trace shop-@.toml --from 0s --to 5s",
        "trace('shop-@.toml', from_='0s', to='5s')",
    ],
    [
        "logs server-@.log --out out",
        "logs('server-@.log').table('isr_changes')",
    ],
];

/// The search of KIP-320 that TLC is compared with.
const REPLICATION: &str = "check replication --profile kip-320 --log-size 2 --format json";

/// Returns the playground's first scenario in another size, after "Kill".
fn cluster(brokers: u32, partitions: u32, rate: u32) -> Text {
    let mut text = isrlab_playground::DEFAULT_SCENARIO.to_owned();
    for (old, new) in [
        ("brokers = 3", format!("brokers = {brokers}")),
        ("partitions = 3", format!("partitions = {partitions}")),
        ("300/s", format!("{rate}/s")),
    ] {
        assert!(text.contains(old), "the scenario lacks {old}");
        text = text.replace(old, &new);
    }

    text +=
        "[[fault]]\nname = 'kill'\nkind = 'crash'\nbroker = 1\nat = '30s'\nrestart.after = '30s'";
    let name = format!("{brokers} brokers, {partitions} partitions, {rate} records/s");
    Text { name, text }
}

/// Returns the work of a command on one thread.
fn command(line: &str) -> Work {
    Work::Command {
        line: line.to_owned(),
        threads: 1,
    }
}

/// Returns all rows.
pub(crate) fn rows() -> Vec<Row> {
    let mut rows = Vec::new();
    let mut add = |group, work, reference| {
        rows.push(Row {
            group,
            work,
            reference,
        })
    };

    for (group, lines) in [
        (DEFAULT_GROUP, &TYPICAL[..]),
        ("long", &LONG),
        ("company", &COMPANY),
    ] {
        for line in lines {
            add(group, command(line), None);
        }
    }

    let replay = "replay kafka-4485 --profile pre-4485 --profile post-4485 --no-files";
    add("peers", Work::SimPy, Some(command(replay)));
    add("peers", command(REPLICATION), None);

    for [line, reference] in GROWTH {
        add("growth", command(line), Some(command(reference)));
    }

    // The reference has a tenth of the input.
    for [line, call] in SCALED {
        let sized = |size| command(&line.replace('@', size));
        add("scale", sized("10"), Some(sized("1")));
        let sized = |size| Work::Python(call.replace('@', size));
        add("scale", sized("10"), Some(sized("1")));
    }
    let shop = |size| {
        Work::Click(Text {
            name: format!("shop-{size}.toml"),
            text: inputs::shop(size),
        })
    };
    add("scale", shop(10), Some(shop(1)));

    for larger in [(10, 1_000, 3_000), (10, 10_000, 300), (100, 1_000, 300)] {
        let (brokers, partitions, rate) = larger;
        let base = Work::Replay(cluster(10, 1_000, 300));
        add(
            "size",
            Work::Replay(cluster(brokers, partitions, rate)),
            Some(base),
        );
    }
    add("size", Work::Click(cluster(100, 10_000, 300)), None);

    for threads in (1..=isrlab_runner::cores().ilog2()).map(|power| 1 << power) {
        let line = "sweep map.toml";
        let work = Work::Command {
            line: line.to_owned(),
            threads,
        };
        add("threads", work, Some(command(line)));
    }
    rows
}
