//! The timeline of logs shows the values of their tables.

use std::collections::BTreeMap;

use isrlab_log_reports::timeline;
use isrlab_logs::Logs;
use isrlab_reports::figure::{Data, Extent, FigureRow};
use itertools::Itertools;

fn data<'a>(row: &'a FigureRow, name: &'a str) -> impl Iterator<Item = &'a Data> {
    let named = row.series.iter().filter(move |series| series.name == name);
    named.map(|series| &series.data)
}

fn bars(row: &FigureRow, name: &str, lane: f64) -> Vec<Extent> {
    let spans = data(row, name).flat_map(|data| match data {
        Data::Spans(y, spans) if (y.0..y.1).contains(&lane) => spans.clone(),
        _ => Vec::new(),
    });
    spans.collect()
}

#[test]
fn the_lanes_equal_their_table() {
    let logs = Logs::read(&["tests/logs/recorded.log.gz".into()]).unwrap();
    let csv = crate::logs::written(&logs, "isr_changes.csv");
    let table: Vec<BTreeMap<String, String>> = csv::Reader::from_reader(csv.as_bytes())
        .deserialize()
        .try_collect()
        .unwrap();
    let panel = &timeline(&logs).unwrap().panels[1];
    assert_eq!(panel.title, "cr1x-0");
    for (name, change) in [("leaves the ISR", "shrink"), ("joins the ISR", "expand")] {
        let changes = table.iter().filter(|row| {
            row["topic"] == "cr1x" && row["status"] == "confirmed" && row["change"] == change
        });
        let times: Vec<f64> = changes.map(|row| row["time_ms"].parse().unwrap()).collect();
        let points = data(&panel.rows[0], name).flat_map(|data| match data {
            Data::Points(_, points) => points.clone(),
            _ => Vec::new(),
        });
        assert!(!times.is_empty(), "{change}");
        itertools::assert_equal(points.map(|point| point.0), times);
    }
}

/// Broker 1 is fenced at 18.721 s. No line names another leader until 27.378 s.
#[test]
fn a_fenced_leader_does_not_lead() {
    let folder = "../../validation/logs/4.4.0/unclean-election";
    let logs = Logs::read(&[folder.into()]).unwrap();
    let row = &timeline(&logs).unwrap().panels[0].rows[0];
    assert_eq!(bars(row, "leader", 0.0).last().unwrap().1, 18_721.0);
    assert_eq!(bars(row, "down or fenced", 1.0), [(9_843.0, 27_366.0)]);
    assert_eq!(bars(row, "", 2.0), [(18_721.0, 27_378.0)]);
}
