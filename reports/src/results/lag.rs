//! The results of one mirror or share group over the runs of a cell.

use isrlab_runner::Cell;
use isrlab_runner::layout::PartitionName;
use isrlab_sim::cluster::{Backlog, LagCounts, Outlook, ReaderSummary};
use isrlab_sim::protocol::share::ShareOffset;

/// One mirror or share group. Its memory does not grow with the number of runs.
#[derive(Clone, Debug)]
pub struct LagResult {
    pub name: String,
    pub is_mirror: bool,
    /// The partition that it reads.
    pub partition: PartitionName,
    /// The run with the highest severity, or the first of them in a tie; `None` if no run sampled
    /// the lag.
    pub worst: Option<LagRun>,
    /// The number of runs in which it [has a problem](LagRun::has_problem).
    pub runs_with_problem: u64,
    /// The name of each lag rule, and its counts over all runs. Only `LagCounts::last`, the last
    /// reported lag, comes from the worst run alone.
    pub rules: Vec<(String, LagCounts)>,
}

/// A mirror or share group at the end of one run.
#[derive(Clone, Debug)]
pub struct LagRun {
    pub seed: u64,
    pub backlog: Backlog,
    pub outlook: Outlook,
    /// The group coordinator's last response for a share group.
    pub described: Option<ShareOffset>,
    /// See [`ReaderSummary::unread`].
    pub unread: Vec<usize>,
}

impl LagRun {
    /// Whether the mirror or share group is behind, or records left its backlog unprocessed.
    pub fn has_problem(&self) -> bool {
        self.outlook.is_behind() || self.backlog.dropped() > 0
    }

    /// Returns a sort key that is greater for a worse run: the rank of the outlook, then the final
    /// backlog, then the peak backlog.
    pub fn severity(&self) -> (u8, i64, i64) {
        let rank = match self.outlook {
            Outlook::Gone(_) | Outlook::KeepsUp(_) if self.has_problem() => 2,
            Outlook::Gone(_) | Outlook::KeepsUp(_) => u8::from(self.backlog.has_caught_up()),
            Outlook::Shrinks(_) => 3,
            Outlook::Steady => 4,
            Outlook::Grows => 5,
            Outlook::Stuck(_) => 6,
            Outlook::Down(_) => 7,
        };
        (rank, self.backlog.records, self.backlog.records_max)
    }
}

impl LagResult {
    /// Returns an empty result for each mirror, and then for each share group.
    pub(super) fn all_of(cell: &Cell) -> Vec<LagResult> {
        let spec = &cell.spec;
        let result = |name: &str, is_mirror, (topic, number): (usize, usize)| {
            let earlier = spec.topics[..topic].iter();
            let first: usize = earlier.map(|topic| topic.partitions.len()).sum();
            LagResult {
                name: name.into(),
                is_mirror,
                partition: cell.layout.partitions[first + number].clone(),
                worst: None,
                runs_with_problem: 0,
                rules: Vec::new(),
            }
        };
        let (mirrors, groups) = (spec.lag.mirrors.iter(), spec.lag.share_groups.iter());
        mirrors
            .map(|mirror| result(&mirror.name, true, mirror.source))
            .chain(groups.map(|group| result(&group.name, false, group.partition)))
            .collect()
    }

    /// Adds the result of the run with this seed.
    pub(super) fn add(&mut self, seed: u64, reader: ReaderSummary) {
        let run = LagRun {
            seed,
            outlook: reader.backlog.outlook(),
            backlog: reader.backlog,
            described: reader.described,
            unread: reader.unread,
        };
        self.runs_with_problem += u64::from(run.has_problem());
        let is_worst = (self.worst.as_ref()).is_none_or(|worst| run.severity() > worst.severity());
        // The sum keeps the `last` of `self.rules`, so a new worst run swaps its counts in first.
        let mut others = reader.rules;
        if is_worst {
            self.worst = Some(run);
            std::mem::swap(&mut self.rules, &mut others);
        }
        for ((_, sum), (_, counts)) in self.rules.iter_mut().zip(&others) {
            sum.add(counts);
        }
    }
}
