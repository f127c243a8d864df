//! Figures are well formed, and show the values of their CSV tables.

use std::collections::BTreeMap;

use isrlab_reports::figure::{Data, FigureRow, Marker, Panel, Point};
use itertools::Itertools;

use crate::common::{WrittenReport, library, plan_of, run, scripted, summary, varied};

#[track_caller]
fn assert_well_formed(svg: &str) {
    assert!(svg.starts_with("<svg ") && svg.ends_with("</svg>\n"));
    assert_eq!(svg.matches("<g ").count(), svg.matches("</g>").count());
    assert!(!svg.contains("NaN") && !svg.contains("inf"), "{svg}");
}

#[test]
fn lags_and_timestamps_are_drawn() {
    let lags = run(&library("kafka-14112")).read("lag.svg");
    assert_well_formed(&lags);
    for text in [
        ">backlog and reported lag, records<",
        ">error (reported lag − backlog), records<",
        ">proposed-14112<",
        ">task-killed<",
        ">virtual time<",
    ] {
        assert!(lags.contains(text), "{text}");
    }
    let stamps = run(&library("kafka-3026")).read("timestamps.svg");
    assert_well_formed(&stamps);
    assert!(stamps.contains(">rejected, as sent<"));
}

/// Forty partitions, of which only the last one has a follower that is paused.
#[test]
fn the_partitions_that_changed_are_drawn_and_the_others_are_counted() {
    let healthy = "[[topic]]\nname = 'healthy'\npartitions = 39\nreplicas = [1, 2]\n";
    let text = format!(
        "title = 'many partitions'\nduration = '40s'\nbrokers = 3\n{healthy}\n[[topic]]\nname = 'ill'\nreplicas = [1, 3]\n\
         [[producer]]\nname = 'p'\ntopic = 'ill'\narrivals = {{ kind = 'constant', interval = '50ms' }}\n\
         [[fault]]\nname = 'pause'\nkind = 'pause'\nbroker = 3\nat = '5s'\nfor = '20s'\n"
    );
    let svg = run(&plan_of(&text, "demo", &["post-4485"], 1)).read("timeline.svg");
    assert!(svg.contains("post-4485, ill-0"), "{svg}");
    assert!(svg.contains("of 40 partitions"), "{svg}");
    assert!(!svg.contains("healthy-"), "{svg}");
}

#[test]
fn odd_names_leave_a_figure_well_formed() {
    let scenario = "]]> <script>alert(1)</script> & 日本 $a_b$";
    let plan = plan_of(crate::common::DEMO, scenario, &["pre-4485"], 1);
    let svg = run(&plan).read("timeline.svg");
    assert_well_formed(&svg);
    assert!(!svg.contains("<script") && svg.contains("$a_b$"));
}

type Record = BTreeMap<String, String>;

fn panels<'a>(report: &'a WrittenReport, name: &str) -> &'a [Panel] {
    &report
        .figures
        .iter()
        .find(|figure| figure.name == name)
        .expect(name)
        .panels
}

/// Returns the rows of a table that have these values. There must be some.
fn select<'a>(table: &'a [Record], values: &[(&str, &str)]) -> Vec<&'a Record> {
    let rows = table
        .iter()
        .filter(|row| values.iter().all(|&(column, value)| row[column] == value))
        .collect_vec();
    assert!(!rows.is_empty(), "{values:?}");
    rows
}

fn number(row: &Record, column: &str) -> Option<f64> {
    row[column].parse().ok()
}

fn points(row: &FigureRow, name: &str) -> Vec<Point> {
    let named = row.series.iter().filter(|series| series.name == name);
    named
        .flat_map(|series| match &series.data {
            Data::Line { parts, .. } => parts.concat(),
            Data::Points(_, points) => points.clone(),
            _ => Vec::new(),
        })
        .collect()
}

fn bars(row: &FigureRow, name: &str, lane: f64) -> Vec<(f64, f64)> {
    let named = row.series.iter().filter(|series| series.name == name);
    named
        .flat_map(|series| match &series.data {
            Data::Spans(y, spans) if (y.0..y.1).contains(&lane) => spans.clone(),
            _ => Vec::new(),
        })
        .collect()
}

/// Compares a line of steps with the value of each row, just after the row's time.
fn assert_steps(line: &[Point], rows: &[&Record], value: impl Fn(&Record) -> Option<f64>) {
    // The last value may have no length.
    for row in &rows[..rows.len() - 1] {
        let at = number(row, "time_ms").unwrap();
        let drawn = line
            .chunks(2)
            .find(|step| (step[0].0..step[1].0).contains(&at));
        assert_eq!(drawn.map(|step| step[0].1), value(row), "{row:?}");
    }
}

/// A page once drew the new leader of orders-0 as a follower that was 130 s behind, and no limit.
#[test]
fn the_timeline_and_the_overview_of_a_cut_zone_equal_their_tables() {
    let text = include_str!("../../../scenarios/tests/cases/verdicts/zone-cut.toml");
    let text = format!("sample.every = '2s'\n{text}");
    let report = run(&plan_of(&text, "zone-cut", &["kafka-4.1"], 1));
    let [leader_cut, _follower_cut] = panels(&report, "timeline") else {
        panic!("the 24 partitions have two kinds of history")
    };
    assert!(leader_cut.title.contains("orders-0 "));
    let (rows, table) = (&leader_cut.rows, report.rows("timeline.csv"));
    for (row, column) in [(1, "lag_ms"), (2, "lag_messages")] {
        for broker in ["1", "2", "3"] {
            let samples = select(&table, &[("partition", "0"), ("replica", broker)]);
            let lags = samples
                .iter()
                .filter(|sample| sample["leader"] != broker)
                .filter_map(|sample| number(sample, "time_ms").zip(number(sample, column)));
            assert_eq!(
                points(&rows[row], &format!("broker {broker}")),
                lags.collect_vec()
            );
        }
    }
    assert!(
        points(&rows[1], "broker 2")
            .iter()
            .all(|&(at, lag)| at < 30e3 && lag < 10e3)
    );
    assert!(
        rows[1]
            .series
            .iter()
            .any(|series| series.data == Data::Limit(10e3))
    );
    let table = report.rows("isr_changes.csv");
    for (name, change) in [("leaves the ISR", "shrink"), ("joins the ISR", "expand")] {
        let changes = select(&table, &[("partition", "0"), ("change", change)]);
        itertools::assert_equal(
            points(&rows[0], name).iter().map(|point| Some(point.0)),
            changes.iter().map(|change| number(change, "time_ms")),
        );
    }

    let (rows, table) = (
        &panels(&report, "overview")[0].rows,
        report.rows("overview.csv"),
    );
    // Intervals last half a second.
    for (row, name, column, factor) in [
        (0, "offered", "records_offered", 2.0),
        (0, "acknowledged", "records_acked", 2.0),
        (1, "maximum wait", "produce_wait_max_ms", 1.0),
        (1, "mean wait", "produce_wait_mean_ms", 1.0),
        (2, "under-replicated", "under_replicated_partitions", 1.0),
        (2, "outage", "unavailable_partitions", 1.0),
        (2, "no elected leader", "offline_partitions", 1.0),
    ] {
        assert_steps(
            &points(&rows[row], name),
            &select(&table, &[]),
            |interval| Some(factor * number(interval, column)?),
        );
    }
}

#[test]
fn the_lags_equal_their_table() {
    for (name, formulas) in [("kafka-14112", 3), ("kip-1226", 2)] {
        let report = run(&library(name));
        let table = report.rows("lag.csv");
        let [lags, errors] = &panels(&report, "lag")[0].rows[..] else {
            panic!("one partition has two rows")
        };
        assert_eq!(errors.series.len(), formulas);
        for formula in errors.series.iter().map(|series| series.name.as_str()) {
            let samples = select(&table, &[("formula", formula)]);
            for (row, line, column) in [
                (lags, "backlog", "backlog_records"),
                (lags, formula, "reported_records"),
                (errors, formula, "error_records"),
            ] {
                assert_steps(&points(row, line), &samples, |sample| {
                    number(sample, column)
                });
            }
        }
    }
}

#[test]
fn the_timestamps_equal_their_table() {
    let report = run(&library("kafka-3026"));
    let (panels, table) = (panels(&report, "timestamps"), report.rows("timestamps.csv"));
    for (panel, topic, name, outcome, column) in [
        (1, "create-time", "stored", "appended", "stored_ms"),
        (1, "create-time", "rejected, as sent", "rejected", "sent_ms"),
        (2, "log-append-time", "stored", "appended", "stored_ms"),
        (
            2,
            "log-append-time",
            "overwritten, as sent",
            "appended",
            "sent_ms",
        ),
    ] {
        let row = &panels[panel].rows[0];
        let records = select(&table, &[("topic", topic), ("outcome", outcome)]);
        assert!(!records.is_empty());
        let expected = records.iter().map(|record| {
            let [at, stamp] = ["time_ms", column].map(|column| number(record, column).unwrap());
            (at, stamp - 1.6e12 - at.floor())
        });
        itertools::assert_equal(points(row, name), expected);
    }
}

#[test]
fn the_lines_and_the_heat_map_equal_their_table_and_show_the_limit() {
    let expect = "[[expect]]\nthat = 'few'\nholds = 'records_appended <= 400'";
    let plan = plan_of(
        &format!("{}{expect}", crate::common::DEMO),
        "demo",
        &["post-4485"],
        2,
    );
    let keys = [
        "producer.producer.arrivals.mean=50ms,100ms",
        "link.producer.latency=1ms,900ms",
    ];
    let report = run(&varied(plan, &keys));
    let table = report.rows("cells.csv");
    let means = select(&table, &[("metric", "records_appended")])
        .into_iter()
        .map(|row| number(row, "mean").unwrap())
        .collect_vec();
    let map = &panels(&report, "heat-map-records_appended")[0].rows[0];
    assert_eq!(map.series.len(), 4);
    for series in &map.series {
        let Data::Cell {
            at, value, text, ..
        } = &series.data
        else {
            panic!("a map has only cells")
        };
        // The highest rate is in the top row.
        let mean = means[(2.0 * at.1 + at.0) as usize];
        assert_eq!((*value, text.ends_with('*')), (Some(mean), mean > 400.0));
        assert_eq!(series.colour == "#d55e00", mean > 400.0);
    }
    let plotted = report.rows("map.csv");
    let column = |name| {
        plotted
            .iter()
            .filter_map(|row| number(row, name))
            .collect::<Vec<_>>()
    };
    assert_eq!(column("records_appended"), means);
    assert_eq!(
        column("producer.producer.sends_per_s"),
        [20.0, 20.0, 10.0, 10.0]
    );
    let lines = &panels(&report, "lines-records_appended")[0].rows[0];
    itertools::assert_equal(
        ["20", "10"]
            .iter()
            .flat_map(|rate| points(lines, rate))
            .map(|point| point.1),
        means,
    );
    assert!(
        lines
            .series
            .iter()
            .any(|series| series.data == Data::Limit(400.0))
    );
}

/// Sweeps a small flapping map, whose own values are 40 requests/s and a round trip of 400 ms.
fn small_map(profiles: &[&str], plot: &str) -> WrittenReport {
    let text = include_str!("../../../scenarios/library/isr-rules/flapping-map.toml")
        .replacen("2000/s", "40/s", 1)
        .replace("2500us", "200ms");
    let mut plan = plan_of(&text, "demo", profiles, 1);
    plan.plots = vec![plot.parse().unwrap()];
    let keys = [
        "producer.p.arrivals.rate=10/s,20/s,40/s",
        "link.follower.latency.median=50ms,100ms,200ms",
    ];
    run(&varied(plan, &keys))
}

#[test]
fn the_regions_grow_upwards_equal_their_table_and_mark_the_scenario() {
    let report = small_map(&["pre-4485"], "flapped");
    let (table, runs) = (report.rows("map.csv"), report.rows("summary.csv"));
    assert_eq!(table.iter().map(|row| &row["region"]).unique().count(), 3);
    for series in &panels(&report, "heat-map-regions")[0].rows[0].series {
        let Data::Cell {
            at,
            value,
            is_marked,
            ..
        } = series.data
        else {
            panic!("a map has only cells")
        };
        let rate = ["40", "20", "10"][at.1 as usize];
        let round_trip = ["100", "200", "400"][at.0 as usize];
        let row = select(
            &table,
            &[
                ("producer.p.arrivals.rate_per_s", rate),
                ("round_trip_ms", round_trip),
            ],
        )[0];
        let run = select(&runs, &[("cell", &row["cell"])])[0];
        let region = match (&*run["isr_shrinks"], &*run["isr_flaps"]) {
            ("0", _) => (Some(0.0), "stays"),
            (_, "0") => (Some(2.0), "stays-out"),
            _ => (Some(1.0), "flaps"),
        };
        assert_eq!((value, &*row["region"]), region);
        assert_eq!(is_marked, (rate, round_trip) == ("40", "400"));
        assert_eq!(row["marked"], is_marked.to_string());
    }
    let svg = report.read("heat-map-flapped.svg");
    // With one seed, only the colour bar has 60 %.
    for text in [
        ">request rate (requests/s), log scale<",
        ">round trip of a fetch (ms), log scale<",
        ">60 %<",
    ] {
        assert!(svg.contains(text), "{text}");
    }
}

/// The profiles differ only with a backoff of 1 ms.
#[test]
fn the_profiles_share_each_panel_with_their_differences() {
    let mut plan = plan_of(crate::common::DEMO, "demo", &["pre-4485", "post-4485"], 1);
    plan.plots = vec!["records_appended".parse().unwrap()];
    let keys = [
        "replica.fetch.backoff.ms=1ms,2ms,3ms",
        "replica.lag.time.max.ms=5s,6s",
    ];
    let report = scripted(&varied(plan, &keys), |spec, _, _| {
        let least = if spec.profile.name() == "pre-4485" {
            2
        } else {
            0
        };
        let settings = &spec.replication;
        let mut summary = summary();
        summary.records_appended = settings.replica_lag_time_max.as_secs()
            * settings.replica_fetch_backoff.as_millis().max(least);
        summary
    });
    let svg = report.read("differences-records_appended.svg");
    for text in [">profile:<", ">post-4485<"] {
        assert_eq!(svg.matches(text).count(), 1, "{text}");
    }
    let styles = |panel: &Panel| {
        panel.rows[0]
            .series
            .iter()
            .filter_map(|series| match series.data {
                Data::Line { dash, .. } => Some((series.name.clone(), dash)),
                _ => None,
            })
            .collect::<Vec<_>>()
    };
    let [left, _, right] = panels(&report, "differences-records_appended") else {
        panic!("each backoff has a panel")
    };
    assert_eq!(styles(left), styles(right));
    assert_eq!(styles(left).len(), 2);
    assert_eq!(
        points(&left.rows[1], "post-4485"),
        [(5e3, -5.0), (6e3, -6.0)]
    );
}

/// The differences are symmetric, so their intervals are Student's: the mean ± 2.364624 standard errors.
/// If all have one sign, the margin away from 0 is 1 + 8 × 0.1256 / √8 times as long.
/// The seeds vary far more than the profiles, so an unpaired test would find no difference.
#[test]
fn the_differences_in_table_text_and_figure_are_paired() {
    const BASELINE: [u64; 8] = [100, 250, 170, 400, 320, 90, 210, 130];
    for (values, low, high, text) in [
        (
            [84, 233, 152, 381, 300, 69, 188, 107],
            -22.275_401,
            -17.452_176,
            "-19.5 (-22.3 to -17.5)",
        ),
        (
            [116, 267, 188, 419, 340, 111, 232, 153],
            17.452_176,
            22.275_401,
            "+19.5 (17.5 to 22.3)",
        ),
        (
            [97, 248, 169, 400, 321, 92, 213, 134],
            -1.547_824,
            2.547_824,
            "no clear difference",
        ),
    ] {
        let mut plan = plan_of(crate::common::DEMO, "demo", &["pre-4485", "post-4485"], 8);
        plan.plots = vec!["records_appended".parse().unwrap()];
        let report = scripted(&varied(plan, &[]), |spec, seed, _| {
            let values = if spec.profile.name() == "pre-4485" {
                BASELINE
            } else {
                values
            };
            let mut summary = summary();
            summary.records_appended = values[seed as usize % 8];
            summary
        });
        let is_right = |from: f64, to: f64| (from - low).abs() < 1e-5 && (to - high).abs() < 1e-5;

        let table = report.rows("differences.csv");
        let row = select(&table, &[("metric", "records_appended")])[0];
        let end = |name| number(row, name).unwrap();
        assert!(
            is_right(end("interval_low"), end("interval_high")),
            "{row:?}"
        );
        crate::common::assert_has(&report.document.page(), &[text]);

        let drawn = &panels(&report, "differences-records_appended")[0].rows[1];
        assert!(drawn.series.iter().any(|series| {
            matches!(&series.data, Data::Intervals(bars) if bars.iter().any(|bar| is_right(bar.low, bar.high)))
        }));
    }
}

#[test]
fn a_stop_is_drawn_until_the_broker_runs_again() {
    for fault in [
        "kind = 'power-loss'",
        "kind = 'shutdown'\n'restart.after' = '9s'",
    ] {
        let text = format!(
            "title = 't'\nduration = '40s'\nbrokers = 2\n[[topic]]\nname = 'a'\nreplicas = [1, 2]\n\
             [[producer]]\nname = 'p'\nrate = '10/s'\n[[fault]]\nname = 'stop'\nbroker = 1\nat = '5s'\n{fault}"
        );
        let report = run(&plan_of(&text, "demo", &["kafka-4.4"], 1));
        let events = report.rows("events.csv");
        let time = |name| {
            number(
                events.iter().find(|event| event["event"] == name)?,
                "time_ms",
            )
        };
        let stop = time("broker-stopped").unwrap();
        let restart = time("broker-started").unwrap_or(40e3);
        let panel = &panels(&report, "timeline")[0];
        assert_eq!(panel.faults[0].1, [(5e3, restart)]);
        assert_eq!(
            bars(&panel.rows[0], "down or paused", 0.0),
            [(stop, restart)]
        );
        assert!(bars(&panel.rows[0], "leader", 0.0)[0].1 <= stop);

        let intervals = report.rows("overview.csv");
        let waits = intervals
            .iter()
            .filter_map(|interval| number(interval, "produce_wait_max_ms"));
        let peak = isrlab_reports::human::duration(waits.fold(0.0, f64::max));
        assert!(
            report
                .read("overview.svg")
                .contains(&format!(">peak: {peak}<"))
        );
    }
}

#[test]
fn each_line_of_a_replay_has_its_own_colour_in_all_panels() {
    for figure in run(&crate::capacity::plan(&[])).figures {
        let rows = figure.panels.iter().flat_map(|panel| &panel.rows);
        let lines = rows
            .flat_map(|row| &row.series)
            .filter(|series| matches!(series.data, Data::Line { .. }));
        let pairs = lines
            .map(|series| (&series.name, &series.colour))
            .unique()
            .collect_vec();
        assert!(pairs.iter().map(|pair| pair.0).all_unique(), "{pairs:?}");
        assert!(pairs.iter().map(|pair| pair.1).all_unique(), "{pairs:?}");
    }
}

/// The picture is the top row of each panel of the timeline, with titles for a newcomer.
#[test]
fn the_readme_shows_the_isr_of_the_first_command() {
    let mut figure = run(&library("kafka-4485"))
        .figures
        .into_iter()
        .find(|figure| figure.name == "timeline")
        .unwrap();
    figure.title = "Three healthy brokers: which are in-sync replicas (ISR)?".into();
    figure.caption.clear();
    let titles = [("pre-4485", "With the bug"), ("post-4485", "With the fix")];
    for (panel, (profile, title)) in figure.panels.iter_mut().zip_eq(titles) {
        assert!(panel.title.contains(profile));
        panel.title = title.into();
        panel.rows.truncate(1);
        panel.rows[0]
            .series
            .retain(|series| matches!(series.data, Data::Spans(..)));
    }
    snapbox::assert_data_eq!(
        figure.svg_file().1,
        snapbox::file!["../../../docs/readme.svg"].raw()
    );
}

/// Broker 1 is elected from outside the ISR, between two samples.
#[test]
fn the_lanes_equal_the_events() {
    let text =
        include_str!("../../../scenarios/tests/cases/verdicts/removed-replica-is-elected.toml");
    let text = format!("sample.every = '20s'\n{text}");
    let report = run(&plan_of(&text, "demo", &["kafka-4.4"], 1));
    let (row, table) = (
        &panels(&report, "timeline")[0].rows[0],
        report.rows("events.csv"),
    );
    for election in select(&table, &[("event", "election")]) {
        let at = number(election, "time_ms").unwrap();
        if let Some(leader) = number(election, "new_leader") {
            assert!(
                bars(row, "leader", leader - 1.0)
                    .iter()
                    .any(|span| span.0 == at)
            );
            let isr = bars(row, "in the ISR", leader - 1.0);
            assert!(
                isr.iter().any(|span| (span.0..span.1).contains(&at)),
                "{at}"
            );
        }
    }
    let (outages, overview) = (bars(row, "", 4.0), report.rows("overview.csv"));
    assert!(!outages.is_empty());
    for (row, next) in overview.iter().tuple_windows() {
        let [from, until] = [row, next].map(|interval| number(interval, "time_ms").unwrap());
        let is_drawn = outages
            .iter()
            .any(|outage| outage.0 < until && from < outage.1);
        assert_eq!(is_drawn, row["unavailable_partitions"] == "1", "{row:?}");
    }
}

#[test]
fn the_utilisation_equals_its_table() {
    let report = run(&crate::capacity::plan(&[]));
    let table = report.rows("utilisation.csv");
    let samples = select(&table, &[("resource", "the inbound network of broker 3")]);
    let line = points(
        panels(&report, "overview")[0].rows.last().unwrap(),
        "broker 3 in",
    );
    assert!(!line.is_empty());
    for step in line.chunks(2) {
        let shares: Vec<_> = samples
            .iter()
            .filter_map(|sample| {
                let at = number(sample, "time_ms")?;
                number(sample, "used_share").filter(|_| step[0].0 < at && at <= step[1].0)
            })
            .collect();
        let mean = shares.iter().sum::<f64>() / shares.len() as f64;
        assert!((mean - step[0].1).abs() < 1e-6, "{mean} {step:?}");
    }
    // The ten faults start together, so their names do too.
    let svg = report.read("overview.svg");
    let names = svg.lines().filter(|line| line.contains(">move-"));
    assert!(names.map(|line| line.split('"').nth(1)).all_equal());
    assert!(svg.contains(">and 2 more faults<"));
}

#[test]
#[ignore = "slow: .ci/run"]
fn a_dense_sweep_shows_its_violations_and_counts_what_it_omits() {
    let text = "title = 't'\nduration = '1s'\nbrokers = 1\n[[topic]]\nname = 'a'\nreplicas = [1]\n\
        [[producer]]\nname = 'p'\narrivals = { kind = 'constant', rate = '1/s' }\n\
        [[expect]]\nthat = 'few'\nholds = 'records_appended <= 400'";
    let rates = (1..=130).map(|step| format!("{}/s", 5 * step)).join(",");
    let rates = format!("producer.p.arrivals.rate={rates}");
    let plan = plan_of(text, "demo", &["post-4485"], 1);
    let report = run(&varied(plan, &[&rates, "link.producer.latency=1ms,2ms"]));
    assert!(report.read("heat-map-records_appended.svg").contains(">*<"));
    let svg = report.read("lines-records_appended.svg");
    assert!(svg.contains("122 more lines") && svg.contains(">650"));
}

#[test]
fn lines_run_over_numbers_and_never_join_categories() {
    let keys = [
        "producer.producer.arrivals.mean=50ms,100ms",
        "producer.producer.acks=all,1",
    ];
    let sweep = |keys| {
        let mut plan = plan_of(crate::common::DEMO, "demo", &["post-4485"], 1);
        plan.plots = vec!["produce_wait_ms_max".parse().unwrap()];
        run(&varied(plan, keys))
            .figures
            .into_iter()
            .find(|figure| figure.name.starts_with("lines-"))
            .unwrap()
    };
    assert!(sweep(&keys).x_title.starts_with("send rate"));
    let Data::Line { parts, .. } = &sweep(&keys[1..]).panels[0].rows[0].series[1].data else {
        panic!("the line follows its error bars")
    };
    assert_eq!(parts.len(), 2);
}

#[test]
fn the_overview_draws_waits_that_end_after_the_load() {
    let text = include_str!("../../../scenarios/tests/cases/verdicts/second-broker-dies.toml");
    // The last fault would begin after the end.
    let (text, _) = text.rsplit_once("[[fault]]").unwrap();
    let report = run(&plan_of(
        &text.replace("200s", "35s"),
        "demo",
        &["kafka-4.1"],
        1,
    ));
    let row = &panels(&report, "overview")[0].rows[1];
    assert!(row.title.starts_with("wait of"));
    let (line, table) = (points(row, "maximum wait"), report.rows("overview.csv"));
    assert!(line.last().unwrap().1 > 15_000.0);
    assert_steps(&line, &select(&table, &[]), |interval| {
        number(interval, "produce_wait_max_ms")
    });
}

/// The mean is 13.25. Student's interval is 0.8 to 25.7, and the long tail moves the upper end.
#[test]
fn a_skewed_interval_shows_both_ends() {
    let mut plan = plan_of(crate::common::DEMO, "demo", &["post-4485"], 8);
    plan.plots = vec!["records_appended".parse().unwrap()];
    let report = scripted(&varied(plan, &[]), |_, seed, _| {
        let mut summary = summary();
        summary.records_appended = [1, 2, 3, 5, 9, 14, 30, 42][seed as usize % 8];
        summary
    });
    crate::common::assert_has(&report.document.page(), &[">13 (1 to 66)<"]);
}

#[test]
fn the_first_figure_shows_a_loss_and_the_elr() {
    let report = run(&library("removed-replica-elected"));
    let [kept, lost] = &report.figures[0].panels[..] else {
        panic!("each profile has a panel")
    };
    let has_cross = |panel: &Panel| {
        let mut series = panel.rows[0].series.iter();
        series.any(|series| matches!(series.data, Data::Points(Marker::Cross, _)))
    };
    assert!(has_cross(lost) && !has_cross(kept));

    // Broker 1 is in the ELR from the reassignment until its election.
    let [(from, until)] = bars(&lost.rows[0], "eligible leader replica (ELR)", 0.0)[..] else {
        panic!("broker 1 is in the ELR once")
    };
    assert_eq!([from, until].map(|ms| (ms / 1e3).floor()), [7.0, 18.0]);
    let (_, svg) = report.figures[0].svg_file();
    assert!(svg.contains(">50 records at 18.7"), "{svg}");
}

#[test]
fn a_sweep_starts_with_the_limit_that_is_exceeded_and_ends_with_differences() {
    let text = "title = 't'\nduration = '1s'\nbrokers = 2\ntopic = [{ name = 'a', replicas = [1, 2] }]\n\
        producer = [{ name = 'p', rate = '10/s' }]\n\
        expect = [{ that = 'kept', holds = 'records_offered < 99' }, { that = 'exceeded', holds = 'records_appended < 15' }]";
    let plan = plan_of(text, "demo", &["pre-4485", "post-4485"], 1);
    let keys = ["duration=1s,2s", "replica.lag.time.max.ms=5s,10s"];
    let figures = run(&varied(plan, &keys)).figures;

    assert_eq!(figures[0].name, "heat-map-records_appended");
    assert_eq!(figures[1].name, "heat-map-records_offered");
    assert!(figures.is_sorted_by_key(|figure| figure.name.starts_with("differences")));
}
