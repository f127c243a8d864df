//! The document of `isrlab logs`: the facts in the logs of real brokers. It names no cause, and has no mark.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt::Display;

use isrlab_kafka::logs::{
    self, Author, Counts, History, Logs, Message, NO_LEADER, Name, Period, Summary, Truncation,
    format_time,
};
use itertools::{Itertools, chain};
use serde_json::json;

use super::{Block, Cell, Document, Item, Mark, Section, TableBuilder, Verdict, non_empty};
use crate::figure::observed;
use crate::human::{count, counted, duration, listed, plural};

/// The number of rows in a table of the terminal text.
const ROWS_MAX: usize = 10;
/// The number of rows in a table of the HTML page.
const PAGE_ROWS_MAX: usize = 1_000;
const UNKNOWN: &str = "unknown";
const NEXT: &str =
    "Next, add --verbose for all tables and warnings, or --out DIR for a report with a timeline.";

/// Builds the document for the terminal and for JSON.
pub fn logs(logs: &Logs) -> Document {
    View::new(logs, ROWS_MAX).document()
}

/// Returns the name and content of each file of the result folder.
pub fn logs_files(logs: &Logs) -> Vec<(String, Vec<u8>)> {
    let mut files = crate::table::logs_tables(logs);
    let mut page = View::new(logs, PAGE_ROWS_MAX).document();
    if let Some(figure) = observed(logs) {
        let (name, svg) = figure.svg_file();
        files.push((name, svg.into_bytes()));
        let blocks = [Block::from(&figure)];
        page.sections
            .insert(0, Section::new("timeline", "Timeline", blocks));
    }
    page.link_files(files.iter().map(|(name, _)| name));
    files.push((
        isrlab_runner::folder::REPORT_FILE.to_owned(),
        page.page().into_bytes(),
    ));
    files
}

struct View<'a> {
    logs: &'a Logs,
    summary: Summary,
    rows_max: usize,
}

impl<'a> View<'a> {
    fn new(logs: &'a Logs, rows_max: usize) -> Self {
        View {
            logs,
            summary: Summary::of(&logs.history),
            rows_max,
        }
    }

    fn document(&self) -> Document {
        let Logs {
            input,
            history,
            truncations,
        } = self.logs;
        let mut scope = vec![
            counted(input.files.len(), "file"),
            counted(input.lines, "line"),
        ];
        scope.extend(input.period.map(|period| {
            format!(
                "{} to {}",
                format_time(period.first_ms),
                self.time(Some(period.last_ms))
            )
        }));
        scope.extend(
            history
                .versions
                .iter()
                .map(|version| format!("Kafka {version}")),
        );
        let messages = Block::items(input.messages.iter().map(|message| self.message(message)));
        let sections = non_empty([
            self.elections(),
            self.by_follower(),
            self.by_leader(),
            self.together(),
            self.repeated(),
            self.truncations(),
            self.brokers(),
            self.controller_gaps(),
            self.bulk_changes(),
            self.last_state(),
            Section::new("messages", "Errors, warnings and notable lines", [messages]),
        ]);
        let mut sections = sections.into_iter();
        let next = (sections.len() > 1).then(|| Block::brief(Block::text(NEXT)));
        let sections = chain!(
            sections.next(),
            sections.map(Section::verbose),
            [Section::new("", "", next)]
        );
        let brokers = (history.brokers.iter())
            .map(|change| json!({ "time_ms": change.time_ms, "broker": change.broker, "change": change.kind.name() }));
        Document {
            kind: "logs",
            name: "logs".to_owned(),
            title: String::new(),
            scope: scope.join(", "),
            verdict: Verdict {
                mark: Mark::Unmarked,
                headline: self.headline(),
                remarks: self.remarks(),
            },
            sections: non_empty(sections),
            data: json!({
                "period": input.period,
                "lines": input.lines,
                "lines_not_understood": input.lines_not_understood,
                "lines_without_time": input.lines_without_time,
                "versions": history.versions,
                "summary": self.summary,
                "truncations": truncations,
                "brokers": brokers.collect_vec(),
                "controller_gaps": history.controller_gaps,
                "bulk_changes": history.bulk_changes,
                "deleted_topics": history.deleted_topics,
                "partitions": history.partitions,
                "messages": input.messages,
            }),
        }
    }

    fn headline(&self) -> String {
        let Logs {
            input,
            history,
            truncations,
        } = self.logs;
        let Counts {
            left,
            joined,
            proposed,
            refused,
            ..
        } = self.summary.isr_changes;
        let lines = |levels: &[Option<&str>]| {
            let groups = input
                .messages
                .iter()
                .filter(|group| levels.contains(&group.level));
            groups.map(|group| group.count).sum()
        };
        let totals = [
            (left, "ISR removal"),
            (joined, "ISR addition"),
            (proposed, "proposed ISR change"),
            (refused, "refused ISR change"),
            (
                history
                    .partitions
                    .iter()
                    .map(|it| it.unmatched_updates)
                    .sum(),
                "unmatched ISR update",
            ),
            (history.elections.len() as u64, "leader change"),
            (truncations.len() as u64, "truncation"),
            (history.brokers.len() as u64, "broker event"),
            (history.controller_gaps.len() as u64, "controller gap"),
            (history.bulk_changes.len() as u64, "bulk change"),
            (history.deleted_topics.len() as u64, "deleted topic"),
            (lines(&[Some("FATAL"), Some("ERROR")]), "error"),
            (lines(&[Some("WARN")]), "warning"),
            (
                lines(&[Some("INFO"), Some("DEBUG"), Some("TRACE"), None]),
                "notable line",
            ),
        ];
        let totals = totals.into_iter().filter(|(total, _)| *total > 0);
        match listed(totals.map(|(total, noun)| counted(total, noun))).as_str() {
            "" => "No line that isrlab understands shows a new ISR, a new leader or a warning"
                .to_owned(),
            totals => format!("The logs show {totals}"),
        }
    }

    /// Returns the sentences that qualify the headline.
    fn remarks(&self) -> Vec<String> {
        let Logs {
            input,
            history,
            truncations,
        } = self.logs;
        let counts = self.summary.isr_changes;
        let mut remarks = Vec::new();
        let largest = truncations
            .iter()
            .filter_map(|it| Some((it.records?, it)))
            .max_by_key(|(records, _)| *records);
        remarks.extend(largest.map(|(records, it)| {
            let records = counted(records, "record");
            format!(
                "The largest known truncation removed {records} of {} on broker {}.",
                it.partition,
                broker(it.broker)
            )
        }));
        remarks.extend(self.controller_remarks());
        let mut add = |total: usize, one: &str, many: &str, rest: &str| {
            if total > 0 {
                remarks.push(format!("{} {rest}", plural(total, one, many)));
            }
        };
        let below = truncations.iter().filter(|it| it.high_watermark.is_some());
        add(
            below.count(),
            "truncation",
            "truncations",
            "went below the high watermark.",
        );
        let History {
            elections,
            partitions,
            changes,
            ..
        } = history;
        add(
            elections.iter().filter(|it| it.is_unclean).count(),
            "election was",
            "elections were",
            "unclean.",
        );
        let offline = elections
            .iter()
            .filter(|it| it.to == Some(NO_LEADER))
            .unique_by(|it| it.partition);
        add(
            offline.count(),
            "partition",
            "partitions",
            "had no leader at some time. A leader can fail long before a broker logs the change.",
        );
        add(
            counts.proposed as usize,
            "change was",
            "changes were",
            "proposed, and no line shows the outcome.",
        );
        let rest = "written to ZooKeeper with no logged failure, and no later line confirms it. Kafka logs a success only from 2.4 on.";
        add(counts.written as usize, "change was", "changes were", rest);
        let implied = changes
            .iter()
            .filter(|it| it.is_implied)
            .flat_map(|it| it.replicas());
        add(
            implied.count(),
            "change is",
            "changes are",
            "only implied by a later line, so the time is unknown.",
        );
        let unmatched = partitions.iter().filter(|it| it.unmatched_updates > 0);
        let rest = "an unmatched update: a leader logged a new ISR, but the previous one is not in the logs.";
        add(unmatched.count(), "partition has", "partitions have", rest);
        add(
            partitions.iter().filter(|it| it.is_replaced).count(),
            "partition was",
            "partitions were",
            "created again.",
        );
        add(
            input.lines_without_time as usize,
            "line with an event has",
            "lines with events have",
            "no date and time.",
        );
        if partitions.iter().any(|it| it.leader_epoch.is_none()) {
            remarks.push(
                "The leader epochs of some partitions are missing. They are in state-change.log."
                    .to_owned(),
            );
        }
        remarks.push(format!(
            "Not understood: {} of {}.",
            count(input.lines_not_understood),
            counted(input.lines, "line")
        ));
        remarks
    }

    /// Describes the longest controller gap, the largest bulk change and the deleted topics.
    fn controller_remarks(&self) -> Vec<String> {
        let history = &self.logs.history;
        let mut remarks = Vec::new();
        if let Some(gap) = history
            .controller_gaps
            .iter()
            .max_by_key(|gap| gap.duration_ms)
        {
            let length = gap
                .duration_ms
                .map_or("an unknown time".to_owned(), |ms| duration(ms as f64));
            let end = gap
                .next_leader
                .map(|leader| format!(", and then voter {leader} led"));
            remarks.push(format!(
                "Voter {} knew no controller for {length}{}.",
                gap.voter,
                end.unwrap_or_default()
            ));
        }

        if let Some(change) = history
            .bulk_changes
            .iter()
            .max_by_key(|change| change.partitions)
        {
            let partitions = counted(u64::from(change.partitions), "partition");
            remarks.push(format!(
                "The controller changed up to {partitions} in one step ({}).",
                change.operation
            ));
        }

        let topics = &history.deleted_topics;
        if !topics.is_empty() {
            let more =
                (topics.len() > ROWS_MAX).then(|| format!("{} more", topics.len() - ROWS_MAX));
            let names = topics.iter().take(ROWS_MAX).cloned().chain(more);
            remarks.push(format!("Deleted topics: {}.", listed(names)));
        }
        remarks
    }

    fn controller_gaps(&self) -> Section {
        let title = "Controller gaps: a voter knew no active controller";
        self.table(
            ("gaps", title),
            &self.logs.history.controller_gaps,
            |table| {
                table
                    .text("from", |gap| self.time(gap.time_ms))
                    .text("voter", |gap| gap.voter.to_string())
                    .text("for", |gap| {
                        or_unknown(gap.duration_ms.map(|ms| duration(ms as f64)))
                    })
                    .text("next controller", |gap| broker(gap.next_leader));
            },
        )
    }

    fn bulk_changes(&self) -> Section {
        let title = "Bulk changes of leaders and ISRs by the controller";
        self.table(("bulk", title), &self.logs.history.bulk_changes, |table| {
            table
                .text("time", |change| self.time(change.time_ms))
                .text("operation", |change| change.operation.clone())
                .number("partitions", |change| {
                    Cell::count(u64::from(change.partitions))
                });
        })
    }

    /// Formats a time. It has no date if the logs are of one day.
    fn time(&self, at: Option<i64>) -> String {
        const DAY_MS: i64 = 86_400_000;
        let Period { first_ms, last_ms } = self.logs.input.period.unwrap_or_default();
        let text = at.map_or(UNKNOWN.to_owned(), format_time);
        match text.split_once(' ') {
            Some((_, time)) if first_ms / DAY_MS == last_ms / DAY_MS => time.to_owned(),
            _ => text,
        }
    }

    fn period(&self, period: Option<Period>) -> String {
        let ends = [period.map(|it| it.first_ms), period.map(|it| it.last_ms)];
        ends.into_iter()
            .dedup()
            .map(|at| self.time(at))
            .join(" to ")
    }

    /// Builds a section with a table of the first rows. `columns` adds the columns.
    fn table<R>(
        &self,
        (id, title): (&'static str, &str),
        rows: impl IntoIterator<Item = R>,
        columns: impl FnOnce(&mut TableBuilder<R>),
    ) -> Section {
        let mut rows = rows.into_iter().fuse();
        let mut table = TableBuilder::new(title, rows.by_ref().take(self.rows_max));
        columns(&mut table);
        let more = rows.count();
        let note = (more > 0).then(|| {
            Block::Note(format!(
                "{}; --format json has all.",
                counted(more, "more row")
            ))
        });
        Section::new(id, title, [table.build()].into_iter().chain(note)).titled(true)
    }

    fn by_leader(&self) -> Section {
        self.table(
            ("leaders", "ISR changes by leader"),
            &self.summary.by_leader,
            |table| {
                table
                    .text("leader", |row| broker(row.leader))
                    .text("changed by", |row| match row.author {
                        Author::Leader => "the leader",
                        Author::Controller => "the controller",
                        Author::Unknown => "not logged",
                    });
                add_counts(table, |row| Counts {
                    absence_ms_max: None,
                    ..row.counts
                });
            },
        )
    }

    fn by_follower(&self) -> Section {
        self.table(
            ("followers", "ISR changes by follower"),
            &self.summary.by_follower,
            |table| {
                add_counts(table.text("broker", |row| row.broker.to_string()), |row| {
                    row.counts
                });
            },
        )
    }

    fn together(&self) -> Section {
        let title = "ISR changes that came together (at most 1 s apart), the largest first";
        self.table(("together", title), &self.summary.together, |table| {
            table
                .text("from", |row| self.time(row.period.map(|it| it.first_ms)))
                .text("within", |row| {
                    duration(row.period.map_or(0, |it| it.last_ms - it.first_ms) as f64)
                })
                .text("change", |row| {
                    let change = if row.is_expansion {
                        "addition"
                    } else {
                        "removal"
                    };
                    match row.status {
                        logs::Status::Proposed => format!("proposed {change}"),
                        logs::Status::Refused => format!("refused {change}"),
                        _ => change.to_owned(),
                    }
                })
                .text("leaders", |row| {
                    row.leaders.iter().map(|&id| broker(id)).join(", ")
                })
                .text("followers", |row| {
                    row.replicas
                        .iter()
                        .map(|(id, times)| format!("{id} ({}×)", count(*times)))
                        .join(", ")
                })
                .number("partitions", |row| Cell::count(row.partitions))
                .number("ISR is only the leader in", |row| {
                    Cell::count(row.leader_alone)
                })
                .help("The partitions whose new ISR has only the leader.")
                .remove_zero_columns();
        })
    }

    fn repeated(&self) -> Section {
        let title = "Repeated removals of one replica, also proposed and refused ones";
        self.table(
            ("repeated", title),
            &self.summary.left_repeatedly,
            |table| {
                table
                    .text("partition", |row| row.partition.to_string())
                    .text("broker", |row| row.broker.to_string());
                add_counts(
                    table.text("removals", |row| self.period(row.period)),
                    |row| row.counts,
                );
            },
        )
    }

    fn elections(&self) -> Section {
        self.table(
            ("elections", "Leader changes, unclean ones first"),
            &self.summary.elections,
            |table| {
                table
                    .text("first logged", |row| self.period(row.period))
                    .text("from", |row| broker(row.from))
                    .text("to", |row| {
                        broker(row.to) + if row.is_unclean { " (unclean)" } else { "" }
                    })
                    .number("count", |row| Cell::count(row.count))
                    .text("partitions", |row| names(&row.partitions));
            },
        )
    }

    fn truncations(&self) -> Section {
        let rows = self
            .logs
            .truncations
            .iter()
            .sorted_by_key(|it| Reverse((it.high_watermark.is_some(), it.records)));
        let number = |value: Option<i64>| Cell {
            value: value.map(|value| value as f64),
            ..or_unknown(value).into()
        };
        let remark = |row: &&Truncation| {
            let leader = (row.was_leader == Some(true)).then(|| "previous leader".to_owned());
            let below = row
                .high_watermark
                .map(|offset| format!("below high watermark {offset}"));
            leader.into_iter().chain(below).join(", ")
        };
        self.table(("truncations", "Truncations"), rows, |table| {
            table
                .text("time", |row| self.time(row.time_ms))
                .text("partition", |row| row.partition.to_string())
                .text("broker", |row| broker(row.broker))
                .number("old LEO", |row| number(row.old_leo))
                .number("new LEO", |row| number(Some(row.new_leo)))
                .number("records", |row| number(row.records))
                .text("note", remark);
        })
    }

    fn brokers(&self) -> Section {
        let by_broker = self
            .logs
            .history
            .brokers
            .iter()
            .into_group_map_by(|change| change.broker);
        let rows = by_broker
            .into_iter()
            .sorted_by_key(|(id, changes)| (Reverse(changes.len()), *id));
        self.table(("brokers", "Broker events"), rows, |table| {
            table
                .text("broker", |(id, _)| id.to_string())
                .text("events", |(_, changes)| {
                    let (earlier, last) =
                        changes.split_at(changes.len().saturating_sub(self.rows_max));
                    let earlier =
                        BTreeMap::from_iter(earlier.iter().counts_by(|change| change.kind));
                    let earlier = earlier
                        .iter()
                        .map(|(kind, times)| format!("{kind} {times}× earlier"));
                    let last = last.iter().map(|change| {
                        format!("{}\u{a0}{}", change.kind, self.time(change.time_ms))
                    });
                    earlier.chain(last).join(", ")
                });
        })
    }

    /// Partitions in the same state share a row. Those that lack a leader or a replica come first.
    fn last_state(&self) -> Section {
        let current = self
            .logs
            .history
            .partitions
            .iter()
            .filter(|partition| !partition.is_replaced && !partition.is_deleted);
        let by_state = current.into_group_map_by(|partition| {
            let is_outside =
                |id: &&i32| partition.isr.as_ref().is_some_and(|isr| !isr.contains(id));
            let lists = [
                (
                    "not in the ISR",
                    partition.replicas.iter().filter(is_outside).join(","),
                ),
                (
                    "proposed ISR",
                    partition
                        .proposal
                        .iter()
                        .map(|(by, isr)| format!("{} by broker {by}", isr.iter().join(",")))
                        .join(""),
                ),
                (
                    "later fenced or shut down",
                    partition.down_since.iter().join(","),
                ),
            ];
            let notes = lists.iter().filter(|(_, ids)| !ids.is_empty());
            (
                partition.leader,
                &partition.isr,
                notes
                    .map(|(label, ids)| format!("{label}: {ids}"))
                    .join("; "),
            )
        });
        let rows = by_state
            .into_iter()
            .sorted_by_key(|((leader, isr, notes), partitions)| {
                (
                    *leader != Some(NO_LEADER),
                    notes.is_empty(),
                    isr.as_ref().map_or(usize::MAX, Vec::len),
                    &partitions[0].name,
                )
            });
        self.table(("state", "Last known state"), rows, |table| {
            table
                .text("partitions", |(_, partitions)| {
                    names(partitions.iter().map(|it| &it.name))
                })
                .text("leader", |((leader, ..), _)| broker(*leader))
                .text("ISR", |((_, isr, _), _)| {
                    or_unknown(
                        isr.as_ref()
                            .map(|isr| format!("[{}]", isr.iter().join(","))),
                    )
                })
                .text("ISR logged", |(_, partitions)| {
                    self.period(Period::of(
                        partitions.iter().filter_map(|it| it.isr_time_ms),
                    ))
                })
                .text("note", |((.., notes), _)| notes.clone());
        })
    }

    fn message(&self, group: &Message) -> Item {
        let mut parts = vec![format!(
            "{}× {}",
            count(group.count),
            group.level.unwrap_or("without a level")
        )];
        if group.is_malformed {
            parts.push("not understood".to_owned());
        }
        if group.is_mixed {
            parts.push("with various wordings".to_owned());
        }
        parts.extend(group.period.map(|period| self.period(Some(period))));
        if !group.brokers.is_empty() {
            parts.push(format!("logged by {}", listed(&group.brokers)));
        }
        parts.push(group.location.clone());
        let quotes = [group.text.clone()]
            .into_iter()
            .chain(group.exception.clone());
        Item::new(Mark::Unmarked, parts.join(", "), quotes.collect())
    }
}

/// Adds the columns that are not 0 in all rows.
fn add_counts<R>(table: &mut TableBuilder<R>, counts: impl Fn(&R) -> Counts) {
    table
        .number("left", |row| Cell::count(counts(row).left))
        .number("joined", |row| Cell::count(counts(row).joined))
        .number("proposed", |row| Cell::count(counts(row).proposed))
        .number("refused", |row| Cell::count(counts(row).refused))
        .number("slowest return", |row| Cell::number(counts(row).absence_ms_max.map(|ms| ms as f64), duration))
        .help("The longest time from a removal to the return. Replicas that did not return do not count.")
        .remove_zero_columns();
}

fn or_unknown(value: Option<impl Display>) -> String {
    value.map_or(UNKNOWN.to_owned(), |value| value.to_string())
}

fn broker(id: Option<i32>) -> String {
    match id {
        Some(NO_LEADER) => "none".to_owned(),
        id => or_unknown(id),
    }
}

fn names<'a>(names: impl IntoIterator<Item = &'a Name>) -> String {
    match names.into_iter().sorted().as_slice() {
        [first, rest @ ..] if rest.len() > 1 => format!("{first} and {} more", count(rest.len())),
        names => listed(names),
    }
}
