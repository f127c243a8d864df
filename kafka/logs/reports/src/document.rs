//! Builds the report of `isrlab logs`, which shows the replication events in the log files of real brokers. The report
//! names no cause, and gives no verdict of pass or fail.
//!
//! The crate `isrlab_logs` parses the log files, and this file only presents its [`LoggedHistory`] and [`Summary`].

mod reading;

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt::Display;
use std::path::PathBuf;

use isrlab_logs::{
    Author, ControllerGap, Ids, IsrChangeBurst, LinePattern, LoggedBrokerChange, LoggedHistory,
    LoggedTruncation, Logs, NO_LEADER, Name, Partition, Period, ReplicaCounts, Summary,
    format_time,
};
use isrlab_reports::document::{
    Block, Document, Item, Mark, Section, TableBuilder, TableCell, non_empty,
};
use isrlab_reports::human::{count, counted, duration, listed, plural};
use isrlab_runner::RunError;
use isrlab_runner::folder::{AtomicFile, REPORT_FILE};
use itertools::{Itertools, chain};
use serde_json::{Value, json};

use crate::observed::write_tables;
use crate::timeline::timeline;

/// The maximum number of rows in a table in the terminal.
const ROWS_MAX: usize = 10;
/// The maximum number of rows in a table on the HTML page.
const PAGE_ROWS_MAX: usize = 1_000;
const UNKNOWN: &str = "unknown";
const NEXT: &str =
    "Next, add --verbose for all tables and warnings, or --out DIR for a report with a timeline.";

/// Builds the document for the terminal and for JSON.
pub fn document(logs: &Logs) -> Document {
    let view = View::new(logs, ROWS_MAX);
    let mut document = view.document();
    document.data = view.json();
    document
}

/// Writes the files of the result folder. `path_of` gets the name of each.
///
/// # Errors
/// If `path_of` fails, or a file cannot be written.
pub fn write_files(
    logs: &Logs,
    mut path_of: impl FnMut(&str) -> Result<PathBuf, RunError>,
) -> Result<(), RunError> {
    let mut names = Vec::new();
    let mut add = |name: &str| {
        names.push(name.to_owned());
        path_of(name)
    };
    write_tables(logs, &mut add)?;

    let mut first_section = None;
    if let Some(figure) = timeline(logs) {
        let (name, svg) = figure.svg_file();
        AtomicFile::write(&add(&name)?, svg.as_bytes())?;
        first_section = Some(Section::new("timeline", "Timeline", [Block::from(&figure)]));
    }

    let mut page = View::new(logs, PAGE_ROWS_MAX).document();
    page.sections.splice(..0, first_section);
    page.link_files(&names);
    AtomicFile::write(&path_of(REPORT_FILE)?, page.page().as_bytes())
}

/// Builds the document for the terminal or for the HTML page, which differ in the length of their tables.
struct View<'a> {
    logs: &'a Logs,
    summary: Summary,
    /// The maximum number of rows in each table.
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
        let mut document = Document::new("logs", "logs".to_owned(), self.scope());
        document.summary = chain!([self.headline()], self.remarks()).collect();
        document.sections = self.sections();
        document
    }

    /// Describes the input: its size, its period and the versions of Kafka.
    fn scope(&self) -> String {
        let input = &self.logs.input;
        let mut parts = vec![
            counted(input.files.len(), "file"),
            counted(input.lines, "line"),
        ];
        if let Some(period) = input.period {
            let first = format_time(period.first_ms);
            let last = self.time(Some(period.last_ms));
            parts.push(format!("{first} to {last}"));
        }
        for version in &self.logs.history.versions {
            parts.push(format!("Kafka {version}"));
        }
        parts.join(", ")
    }

    /// Returns the sections that have content. Without `--verbose`, the terminal shows only the first section.
    fn sections(&self) -> Vec<Section> {
        let messages = Block::items(
            self.logs
                .input
                .messages
                .iter()
                .map(|message| self.message(message)),
        );
        let sections = non_empty([
            self.elections(),
            self.by_follower(),
            self.by_leader(),
            self.together(),
            self.repeated(),
            self.truncations(),
            self.brokers(),
            self.controller_gaps(),
            self.resignations(),
            self.bulk_changes(),
            self.last_state(),
            Section::new("messages", "Errors, warnings and notable lines", [messages]),
        ]);

        let has_verbose_sections = sections.len() > 1;
        let hint = has_verbose_sections.then(|| Block::brief(Block::text(NEXT)));
        let mut remaining = sections.into_iter();
        let first = remaining.next();
        non_empty(chain!(
            first,
            remaining.map(Section::verbose),
            [Section::terminal_only(hint)]
        ))
    }

    /// Returns the data for `--format json`, which has no limit on rows.
    fn json(&self) -> Value {
        let Logs {
            input,
            history,
            truncations,
        } = self.logs;
        let brokers = history.brokers.iter().map(|change| {
            json!({
                "time_ms": change.time_ms,
                "broker": change.broker,
                "change": change.kind.name(),
            })
        });

        json!({
            "period": input.period,
            "skipped_files": input.skipped_files.iter().map(|file| file.to_string_lossy()).collect_vec(),
            "lines": input.lines,
            "lines_unrelated": input.lines_unrelated,
            "lines_not_understood": input.lines_not_understood,
            "first_cut_line": input.first_cut,
            "lines_without_time": input.lines_without_time,
            "lines_unreadable": input.lines_unreadable,
            "time_problems": input.time_problems,
            "versions": history.versions,
            "summary": self.summary,
            "truncations": truncations,
            "brokers": brokers.collect_vec(),
            "controller_gaps": history.controller_gaps,
            "resignations": history.resignations,
            "failed_elections": history.failed_elections,
            "bulk_changes": history.bulk_changes,
            "deleted_topics": history.deleted_topics,
            "partitions": history.partitions,
            "messages": input.messages,
        })
    }

    /// Counts each kind of event that occurred, as in `The logs show 3 ISR removals and 1 warning`.
    fn headline(&self) -> String {
        let Logs {
            input,
            history,
            truncations,
        } = self.logs;
        let ReplicaCounts {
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
        let unmatched = history
            .partitions
            .iter()
            .map(|partition| partition.unmatched_updates);

        let totals = [
            (left, "ISR removal"),
            (joined, "ISR addition"),
            (proposed, "proposed ISR change"),
            (refused, "refused ISR change"),
            (unmatched.sum(), "unmatched ISR update"),
            (history.elections.len() as u64, "leader change"),
            (truncations.len() as u64, "truncation"),
            (history.brokers.len() as u64, "broker event"),
            (history.controller_gaps.len() as u64, "controller gap"),
            (history.resignations.len() as u64, "resignation"),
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

    /// Returns the sentences below the headline: notable events, and what the logs leave uncertain.
    fn remarks(&self) -> Vec<String> {
        let Logs { input, history, .. } = self.logs;
        let mut remarks: Vec<_> = self.removal_remark().into_iter().collect();
        remarks.extend(self.largest_truncation());
        remarks.extend(self.controller_remarks());
        remarks.extend(self.harm_remarks());
        remarks.extend(self.uncertainty_remarks());
        remarks.extend(reading::remarks(input));

        if history
            .partitions
            .iter()
            .any(|partition| partition.leader_epoch.is_none())
        {
            remarks.push(
                "The leader epochs of some partitions are missing. They are in state-change.log."
                    .to_owned(),
            );
        }
        if input.lines_unrelated > 0 {
            let verb = if input.lines_unrelated == 1 {
                "concerns"
            } else {
                "concern"
            };
            remarks.push(format!(
                "{} of {} {verb} other things than replication.",
                count(input.lines_unrelated),
                counted(input.lines, "line")
            ));
        }
        remarks
    }

    /// Summarises the removals from the ISR: which replica was removed most often, how many removals leaders and the
    /// controller made, and how far behind the followers were. Returns `None` if the logs show none of these facts.
    fn removal_remark(&self) -> Option<String> {
        let summary = &self.summary;
        let mut sentences = Vec::new();

        let repeated = summary
            .left_repeatedly
            .iter()
            .filter(|replica| replica.counts.left > 1);
        if let Some(replica) = repeated.min_by_key(|replica| Reverse(replica.counts.left)) {
            let apart = replica
                .interval_ms
                .map(|range| format!(", {} apart", span(range, rounded_duration)));
            sentences.push(format!(
                "Broker {} left the ISR of {} {} times{}.",
                replica.broker,
                replica.partition,
                count(replica.counts.left),
                apart.unwrap_or_default()
            ));
        }

        let authors = [
            (Author::Leader, "a leader"),
            (Author::Controller, "the controller"),
        ];
        let shares = authors.into_iter().filter_map(|(author, name)| {
            let rows = summary.by_leader.iter().filter(|row| row.author == author);
            let removals: u64 = rows.map(|row| row.counts.left).sum();
            (removals > 0).then(|| format!("{} by {name}", count(removals)))
        });
        let shares = listed(shares);
        if !shares.is_empty() {
            sentences.push(format!("Removals: {shares}."));
        }

        if let Some(range) = summary.records_behind {
            let unit = if range == (1, 1) { "record" } else { "records" };
            sentences.push(format!(
                "The leader logged the follower as {} {unit} behind.",
                span(range, count)
            ));
        }
        (!sentences.is_empty()).then(|| sentences.join(" "))
    }

    /// Describes the largest of the truncations whose size is known.
    fn largest_truncation(&self) -> Option<String> {
        let (records, truncation) = self
            .logs
            .truncations
            .iter()
            .filter_map(|truncation| Some((truncation.records?, truncation)))
            .max_by_key(|(records, _)| *records)?;
        Some(format!(
            "The largest known truncation removed {} of {} on broker {}.",
            counted(records, "record"),
            truncation.partition,
            broker(truncation.broker)
        ))
    }

    /// Returns sentences that count the events that can mean lost records or an outage: truncations below the high
    /// watermark, unclean elections, and partitions without a leader.
    fn harm_remarks(&self) -> Vec<String> {
        let elections = &self.logs.history.elections;
        let below_high_watermark = self
            .logs
            .truncations
            .iter()
            .filter(|truncation| is_below_high_watermark(truncation));
        let unclean = elections.iter().filter(|election| election.is_unclean);
        let offline = elections
            .iter()
            .filter(|election| [election.from, election.to].contains(&Some(NO_LEADER)))
            .unique_by(|election| &self.logs.history.partitions[election.partition].name);

        let remarks = [
            count_remark(
                below_high_watermark.count(),
                "truncation",
                "truncations",
                "went below the high watermark.",
            ),
            count_remark(
                unclean.count(),
                "election was",
                "elections were",
                "unclean.",
            ),
            count_remark(
                offline.count(),
                "partition",
                "partitions",
                "had no leader at some time. A leader can fail long before a broker logs the change.",
            ),
        ];
        remarks.into_iter().flatten().collect()
    }

    /// Returns sentences that count the places where the logs are incomplete or ambiguous.
    fn uncertainty_remarks(&self) -> Vec<String> {
        let LoggedHistory {
            partitions,
            changes,
            ..
        } = &self.logs.history;
        let counts = self.summary.isr_changes;
        let implied = changes
            .iter()
            .filter(|change| change.is_implied)
            .flat_map(|change| change.replicas());
        let unmatched = partitions
            .iter()
            .filter(|partition| partition.unmatched_updates > 0)
            .unique_by(|partition| &partition.name);
        let replaced = partitions
            .iter()
            .filter(|partition| partition.is_replaced)
            .unique_by(|partition| &partition.name);

        let remarks = [
            count_remark(
                counts.proposed as usize,
                "change was",
                "changes were",
                "proposed, and no line shows the outcome.",
            ),
            count_remark(
                counts.written as usize,
                "change was",
                "changes were",
                "written to ZooKeeper with no logged failure, and no later line confirms it. \
                 Kafka logs a success only from 2.4 on.",
            ),
            count_remark(
                implied.count(),
                "change is",
                "changes are",
                "only implied by a later line, so the time is unknown.",
            ),
            count_remark(
                unmatched.count(),
                "partition has",
                "partitions have",
                "an unmatched update: a leader logged a new ISR, but the previous one is not in the logs.",
            ),
            count_remark(
                replaced.count(),
                "partition was",
                "partitions were",
                "created again.",
            ),
        ];
        remarks.into_iter().flatten().collect()
    }

    /// Describes the longest [`ControllerGap`] (a time in which a KRaft voter knew no
    /// active controller), the controller operation that changed the most partitions, and the deleted topics.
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

        for (voter, &elections) in &history.failed_elections {
            let elections = counted(elections, "election");
            remarks.push(format!("Voter {voter} found no majority in {elections}."));
        }

        if let Some(gap) = history
            .resignations
            .iter()
            .max_by_key(|gap| gap.duration_ms)
        {
            let end = match gap.next_leader {
                Some(leader) if leader == gap.voter => ", and leads again".to_owned(),
                Some(leader) => format!(", and follows node {leader}"),
                None => String::new(),
            };
            let since = end_ms(gap).map(|ms| format!(" from {}", self.time(Some(ms))));
            let at = gap.time_ms.map(|ms| format!(" at {}", self.time(Some(ms))));
            remarks.push(format!(
                "Node {} resigned as the quorum's leader{}{end}{}.",
                gap.voter,
                at.unwrap_or_default(),
                since.unwrap_or_default()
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
        self.table("gaps", title, &self.logs.history.controller_gaps, |table| {
            table
                .text("from", |gap| self.time(gap.time_ms))
                .text("voter", |gap| gap.voter.to_string())
                .text("for", |gap| {
                    or_unknown(gap.duration_ms.map(|ms| duration(ms as f64)))
                })
                .text("next controller", |gap| broker(gap.next_leader));
        })
    }

    fn resignations(&self) -> Section {
        let title = "Resignations of the quorum's leader";
        self.table(
            "resignations",
            title,
            &self.logs.history.resignations,
            |table| {
                table
                    .text("time", |gap| self.time(gap.time_ms))
                    .text("node", |gap| gap.voter.to_string())
                    .text("next leader", |gap| broker(gap.next_leader))
                    .text("known from", |gap| self.time(end_ms(gap)));
            },
        )
    }

    fn bulk_changes(&self) -> Section {
        let title = "Bulk changes of leaders and ISRs by the controller";
        self.table("bulk", title, &self.logs.history.bulk_changes, |table| {
            table
                .text("time", |change| self.time(change.time_ms))
                .text("operation", |change| change.operation.clone())
                .number("partitions", |change| {
                    TableCell::count(u64::from(change.partitions))
                });
        })
    }

    /// Formats a time, given in milliseconds since the Unix epoch. Omits the date if all log lines are from the same
    /// day.
    fn time(&self, at: Option<i64>) -> String {
        const DAY_MS: i64 = 86_400_000;
        let Period { first_ms, last_ms } = self.logs.input.period.unwrap_or_default();
        let text = at.map_or(UNKNOWN.to_owned(), format_time);
        match text.split_once(' ') {
            Some((_, time)) if first_ms / DAY_MS == last_ms / DAY_MS => time.to_owned(),
            _ => text,
        }
    }

    /// Formats a period as `FIRST to LAST`, or as one time if both are equal.
    fn period(&self, period: Option<Period>) -> String {
        let Some(Period { first_ms, last_ms }) = period else {
            return UNKNOWN.to_owned();
        };
        let first = self.time(Some(first_ms));
        if first_ms == last_ms {
            first
        } else {
            format!("{first} to {}", self.time(Some(last_ms)))
        }
    }

    /// Builds a section with a table of the first `rows_max` rows, and a note that counts the omitted rows. The closure
    /// `columns` adds the columns.
    fn table<R>(
        &self,
        id: &'static str,
        title: &str,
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
        Section::new(id, title, [table.build()].into_iter().chain(note)).with_title_in_text()
    }

    fn by_leader(&self) -> Section {
        self.table(
            "leaders",
            "ISR changes by leader",
            &self.summary.by_leader,
            |table| {
                table
                    .text("leader", |row| broker(row.leader))
                    .text("changed by", |row| match row.author {
                        Author::Leader => "the leader",
                        Author::Controller => "the controller",
                        Author::Unknown => "not logged",
                    });
                // Clear the values of the column "slowest return", which hides it. The table by follower already shows
                // it.
                add_counts(table, |row| ReplicaCounts {
                    absence_ms_max: None,
                    ..row.counts
                });
            },
        )
    }

    fn by_follower(&self) -> Section {
        self.table(
            "followers",
            "ISR changes by follower",
            &self.summary.by_follower,
            |table| {
                table.text("broker", |row| row.broker.to_string());
                add_counts(table, |row| row.counts);
            },
        )
    }

    /// Tabulates each [`IsrChangeBurst`]: a series of ISR removals, or of ISR additions, that are at most a second
    /// apart.
    fn together(&self) -> Section {
        let title = "ISR changes that came together (at most 1 s apart), the largest first";

        self.table("together", title, &self.summary.together, |table| {
            table
                .text("from", |row| {
                    self.time(row.period.map(|period| period.first_ms))
                })
                .text("within", |row| {
                    duration(
                        row.period
                            .map_or(0, |period| period.last_ms - period.first_ms)
                            as f64,
                    )
                })
                .text("change", |row| kind_of_burst(row))
                .text("leaders", |row| {
                    row.leaders.iter().map(|&id| broker(id)).join(", ")
                })
                .text("followers", |row| {
                    row.replicas
                        .iter()
                        .map(|(id, times)| format!("{id} ({}×)", count(*times)))
                        .join(", ")
                })
                .number("partitions", |row| TableCell::count(row.partitions))
                .number("ISR is only the leader in", |row| {
                    TableCell::count(row.leader_alone)
                })
                .help("The partitions whose new ISR has only the leader.")
                .remove_zero_columns();
        })
    }

    fn repeated(&self) -> Section {
        let title = "Repeated removals of one replica, also proposed and refused ones";
        self.table("repeated", title, &self.summary.left_repeatedly, |table| {
            table
                .text("partition", |row| row.partition.to_string())
                .text("broker", |row| row.broker.to_string())
                .text("removals", |row| self.period(row.period));
            add_counts(table, |row| row.counts);
        })
    }

    fn elections(&self) -> Section {
        self.table(
            "elections",
            "Leader changes, unclean ones first",
            &self.summary.elections,
            |table| {
                table
                    .text("first logged", |row| self.period(row.period))
                    .text("from", |row| broker(row.from))
                    .text("to", |row| {
                        let kind = match (row.is_unclean, row.is_from_elr) {
                            (true, _) => " (unclean)",
                            (_, true) => " (from the ELR)",
                            _ => "",
                        };
                        broker(row.to) + kind
                    })
                    .number("count", |row| TableCell::count(row.count))
                    .text("partitions", |row| names(&row.partitions));
            },
        )
    }

    /// Tabulates the truncations. Truncations below the high watermark come first, and each group is sorted by size,
    /// largest first.
    fn truncations(&self) -> Section {
        let rows = self.logs.truncations.iter().sorted_by_key(|truncation| {
            Reverse((is_below_high_watermark(truncation), truncation.records))
        });
        let number = |value: Option<i64>| TableCell {
            value: value.map(|value| value as f64),
            ..or_unknown(value).into()
        };
        let remark = |row: &&LoggedTruncation| {
            let leader = (row.was_leader == Some(true)).then(|| "previous leader".to_owned());
            let below = row
                .high_watermark
                .map(|offset| format!("below high watermark {offset}"));
            leader.into_iter().chain(below).join(", ")
        };

        self.table("truncations", "Truncations", rows, |table| {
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

    /// Tabulates the events of each broker. The broker with the most events comes first.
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

        self.table("brokers", "Broker events", rows, |table| {
            table
                .text("broker", |(id, _)| broker(*id))
                .text("events", |(_, changes)| self.broker_events(changes));
        })
    }

    /// Lists the latest events of one broker with their times, and only counts the earlier ones.
    fn broker_events(&self, changes: &[&LoggedBrokerChange]) -> String {
        let (earlier, latest) = changes.split_at(changes.len().saturating_sub(self.rows_max));
        let counts: BTreeMap<_, _> = earlier
            .iter()
            .counts_by(|change| change.kind)
            .into_iter()
            .collect();

        let earlier = counts
            .iter()
            .map(|(kind, times)| format!("{kind} {times}× earlier"));
        // The no-break space keeps an event and its time on the same line.
        let latest = latest
            .iter()
            .map(|change| format!("{}\u{a0}{}", change.kind, self.time(change.time_ms)));
        earlier.chain(latest).join(", ")
    }

    /// Tabulates the last state of the partitions that still exist. Partitions in the same state share a row.
    fn last_state(&self) -> Section {
        let current = self
            .logs
            .history
            .partitions
            .iter()
            .filter(|partition| !partition.is_replaced && !partition.is_deleted);
        let by_state = current.into_group_map_by(|&partition| LastState::of(partition));

        // Sort partitions without a leader first, then partitions with a note, and then by ISR size, smallest first.
        let rows = by_state.into_iter().sorted_by_key(|(state, partitions)| {
            (
                state.leader != Some(NO_LEADER),
                state.notes.is_empty(),
                state.isr.map_or(usize::MAX, Vec::len),
                &partitions[0].name,
            )
        });

        self.table("state", "Last known state", rows, |table| {
            table
                .text("partitions", |(_, partitions)| {
                    names(partitions.iter().map(|partition| &partition.name))
                })
                .text("leader", |(state, _)| broker(state.leader))
                .text("ISR", |(state, _)| {
                    or_unknown(state.isr.map(|isr| format!("[{}]", isr.iter().join(","))))
                })
                .text("ISR logged", |(_, partitions)| {
                    self.period(Period::of(
                        partitions
                            .iter()
                            .filter_map(|partition| partition.isr_time_ms),
                    ))
                })
                .text("note", |(state, _)| state.notes.clone());
        })
    }

    /// Describes a group of similar log lines, and quotes its text.
    fn message(&self, group: &LinePattern) -> Item {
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

/// The values that partitions must have in common to share a row of the table "Last known state".
#[derive(PartialEq, Eq, Hash)]
struct LastState<'a> {
    leader: Option<i32>,
    isr: Option<&'a Ids>,
    /// The text of the column "note": the replicas outside the ISR, a proposed ISR whose outcome is not logged, and the
    /// ISR members that were later fenced or shut down. May be empty.
    notes: String,
}

impl<'a> LastState<'a> {
    fn of(partition: &'a Partition) -> Self {
        let mut notes = Vec::new();
        if let Some(isr) = &partition.isr {
            let outside = partition
                .replicas
                .iter()
                .filter(|id| !isr.contains(id))
                .join(",");
            if !outside.is_empty() {
                notes.push(format!("not in the ISR: {outside}"));
            }
        }
        if let Some((proposer, isr)) = &partition.proposal {
            let members = isr.iter().join(",");
            notes.push(format!("proposed ISR: {members} by broker {proposer}"));
        }
        if !partition.down_since.is_empty() {
            let down = partition.down_since.iter().join(",");
            notes.push(format!("later fenced or shut down: {down}"));
        }

        LastState {
            leader: partition.leader,
            isr: partition.isr.as_ref(),
            notes: notes.join("; "),
        }
    }
}

/// Returns a sentence such as `2 elections were unclean.`, or `None` if `total` is 0.
/// `one` and `many` are the singular and the plural of the words after the number.
fn count_remark(total: usize, one: &str, many: &str, rest: &str) -> Option<String> {
    (total > 0).then(|| format!("{} {rest}", plural(total, one, many)))
}

/// Returns the time at which a voter knew the next leader.
fn end_ms(gap: &ControllerGap) -> Option<i64> {
    Some(gap.time_ms? + gap.duration_ms?)
}

/// Formats a range as `LOW to HIGH`, or as one value if both look the same.
fn span((low, high): (i64, i64), format: fn(i64) -> String) -> String {
    [low, high].map(format).into_iter().dedup().join(" to ")
}

/// Formats a duration in milliseconds. From 1 s on, it is rounded to 100 ms, so that nearly equal intervals are shown
/// as one value.
fn rounded_duration(ms: i64) -> String {
    let step_ms = if ms < 1_000 { 1.0 } else { 100.0 };
    duration((ms as f64 / step_ms).round() * step_ms)
}

/// Whether a truncation went below the high watermark. The field `high_watermark` is set only if Kafka logged a warning
/// about that.
fn is_below_high_watermark(truncation: &LoggedTruncation) -> bool {
    truncation.high_watermark.is_some()
}

/// Names the ISR changes of a burst, such as `proposed removal`.
fn kind_of_burst(burst: &IsrChangeBurst) -> String {
    let change = if burst.is_expansion {
        "addition"
    } else {
        "removal"
    };
    match burst.status {
        isrlab_logs::IsrChangeStatus::Proposed => format!("proposed {change}"),
        isrlab_logs::IsrChangeStatus::Refused => format!("refused {change}"),
        _ => change.to_owned(),
    }
}

/// Adds the columns with the counts of ISR changes, and the longest time until a removed replica rejoined. Omits a
/// column that is 0 in every row.
fn add_counts<R>(table: &mut TableBuilder<R>, counts: impl Fn(&R) -> ReplicaCounts) {
    let help =
        "The longest time from a removal to the return. Replicas that did not return do not count.";
    table
        .number("left", |row| TableCell::count(counts(row).left))
        .number("joined", |row| TableCell::count(counts(row).joined))
        .number("proposed", |row| TableCell::count(counts(row).proposed))
        .number("refused", |row| TableCell::count(counts(row).refused))
        .number("slowest return", |row| {
            TableCell::number(counts(row).absence_ms_max.map(|ms| ms as f64), duration)
        })
        .help(help)
        .remove_zero_columns();
}

fn or_unknown(value: Option<impl Display>) -> String {
    value.map_or(UNKNOWN.to_owned(), |value| value.to_string())
}

/// Formats a broker id. Returns "none" for [`NO_LEADER`], and "unknown" if the logs do not give the id.
fn broker(id: Option<i32>) -> String {
    match id {
        Some(NO_LEADER) => "none".to_owned(),
        id => or_unknown(id),
    }
}

/// Lists up to two partitions by name. With three or more, it names the first partition and counts the rest.
fn names<'a>(names: impl IntoIterator<Item = &'a Name>) -> String {
    match names.into_iter().sorted().as_slice() {
        [first, rest @ ..] if rest.len() > 1 => format!("{first} and {} more", count(rest.len())),
        names => listed(names),
    }
}
