//! What the logs of real brokers say about ISRs and leaders, and why replicas left.

mod finding;
mod history;
mod input;
mod line;
mod scenario;
mod settings;
mod text;
mod what_if;

pub use finding::{Cause, Finding};
pub use history::{Author, BrokerChange, Change, Election, History, Partition};
pub use input::{Entries, Entry};
pub use line::{BrokerEvent, Ids};
pub use settings::Settings;
pub use text::{clock, time};
pub use what_if::Trial;

use crate::ReportError;
use std::collections::HashSet;
use std::io::Write;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// All that is known from the logs.
pub struct Logs {
    pub entries: Entries,
    pub history: History,
    pub findings: Vec<Finding>,
    pub(crate) settings: Settings,
}

impl Logs {
    /// Reads log files, plain or compressed; `-` is standard input.
    pub fn read(files: &[PathBuf]) -> Result<Self, ReportError> {
        Logs::read_with(files, Settings::default())
    }

    /// Like [`Logs::read`], for brokers whose settings are known.
    pub fn read_with(files: &[PathBuf], settings: Settings) -> Result<Self, ReportError> {
        let entries = Entries::of(files)?;
        let history = History::of(&entries);
        let findings = finding::findings(&history, &entries, settings.number(settings::LAG_TIME));
        Ok(Logs { entries, history, findings, settings })
    }

    /// Waits for new lines until `stop`, and writes each new change of an ISR to `out`, as long as
    /// somebody reads it.
    ///
    /// # Errors
    /// If a log cannot be read any more.
    pub fn follow(&mut self, stop: &AtomicBool, out: &mut dyn Write) -> Result<(), ReportError> {
        let mut known: HashSet<String> = self.changes_in_words().into_iter().collect();
        while !stop.load(Ordering::Relaxed) {
            std::thread::sleep(Duration::from_millis(200));
            if !self.entries.read_on()? {
                continue;
            }
            self.history = History::of(&self.entries);
            for change in self.changes_in_words() {
                if !known.contains(&change) {
                    if writeln!(out, "{change}").and_then(|()| out.flush()).is_err() {
                        return Ok(());
                    }
                    known.insert(change);
                }
            }
        }
        Ok(())
    }

    fn changes_in_words(&self) -> Vec<String> {
        let words = |Change { at, partition, replica, joined, new_isr, .. }: &Change| {
            let (at, partition) = (clock(*at), &self.history.partitions[*partition]);
            let moved = if *joined { "joined" } else { "left" };
            format!("{at}  {partition}: broker {replica} {moved} the ISR, now {new_isr:?}")
        };
        self.history.changes.iter().map(words).collect()
    }

    /// The first and the last time in the logs, milliseconds since 1970.
    pub fn span(&self) -> (i64, i64) {
        self.entries.span.unwrap_or_default()
    }
}
