//! Follows the true backlog of a mirror or share group, and predicts when it will be gone.
//!
//! A record is *in flight* until it has waited for longer than its reader normally needs. A reader
//! with older records is *behind*. Memory does not grow with the length of a run.

use std::ops::Range;

use super::trend::{Bucket, Trend};
use crate::engine::{SimDuration, SimTime};
use crate::event::{LagParts, LagSample, TaskState};
use crate::protocol::Offset;

/// A record counts as in flight for this long, plus twice `Backlog::cycle`.
const IN_FLIGHT_MIN: SimDuration = SimDuration::from_secs(2);
/// A backlog of records in flight can gain this many records by chance, for a short time.
const GAIN_MIN: i64 = 10;

/// The future of a backlog, if the rates at the end of the run continue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outlook {
    /// The backlog has been empty since this time.
    Gone(SimTime),
    /// Only records in flight are left. The time is when the reader last caught up, if it ever was
    /// behind.
    KeepsUp(Option<SimTime>),
    /// The backlog shrinks, and will be gone at this time.
    Shrinks(SimTime),
    /// Records are processed, but the reader stays behind.
    Steady,
    /// Records arrive faster than they are processed.
    Grows,
    /// No record has been processed or archived since this time.
    Stuck(SimTime),
    /// A mirror's task has failed, or is stopped while records wait.
    Down(TaskState),
}

impl Outlook {
    /// Returns when the backlog was or will be gone, apart from records in flight. `None` if
    /// no end is in sight.
    pub(crate) fn gone_at(self) -> Option<SimTime> {
        match self {
            Outlook::Gone(at) | Outlook::Shrinks(at) => Some(at),
            Outlook::KeepsUp(since) => Some(since.unwrap_or(SimTime::ZERO)),
            Outlook::Steady | Outlook::Grows | Outlook::Stuck(_) | Outlook::Down(_) => None,
        }
    }

    /// Whether more than the records in flight is left, or the task has failed.
    pub fn is_behind(self) -> bool {
        !matches!(self, Outlook::Gone(_) | Outlook::KeepsUp(_))
    }
}

/// The highest backlog since the reader last kept up.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Peak {
    at: SimTime,
    records: i64,
    finished: u64,
    /// The largest drop below the peak since it was reached, in records.
    fall: i64,
    /// The largest drop before the peak, in records. It is the baseline for the normal drops that
    /// bursts and batches cause.
    earlier_fall: i64,
}

/// The time after a reader's position moved back, until it keeps up again. Its polls are larger
/// than usual then, and so are the pauses between them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Reread {
    /// The backlog before it began.
    before: i64,
    /// The lowest backlog, less `Backlog::returned`.
    lowest: i64,
    /// The most records that were finished between two samples.
    largest_step: i64,
}

/// The true backlog of a mirror or share group, or of one of its partitions, as of the last lag sample.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Backlog {
    /// The time of the last sample.
    pub(crate) at: SimTime,
    /// The records that are still to be processed.
    pub records: i64,
    /// The highest value of `records` at any time, also between samples.
    pub records_max: i64,
    /// See [`LagSample::processed`].
    processed: u64,
    /// The same, with the records that a share partition archived at the delivery limit. They are progress too.
    finished: u64,
    /// The position of the oldest unprocessed record: a share partition's start offset, or the
    /// number of records that a mirror has copied.
    pub(crate) oldest: Offset,
    /// The position after the newest record.
    end: Offset,
    task: TaskState,
    /// The time that the reader needs for one poll and its records.
    cycle: SimDuration,
    /// The first and the last time at which the reader had records.
    busy: Option<(SimTime, SimTime)>,
    empty_since: SimTime,
    /// When `finished` last changed, or the backlog last was empty.
    moved_at: SimTime,
    /// The two longest times without progress that have ended since the reader last kept up.
    pauses: [SimDuration; 2],
    /// The record whose wait is being measured: the time at which it was the newest, and `end` at
    /// that time. When `oldest` reaches that position, the next probe starts.
    probe: Option<(SimTime, Offset)>,
    /// The wait of the previous probe, or of the current one if that is longer.
    wait: SimDuration,
    caught_up_at: Option<SimTime>,
    /// The last time at which only records in flight were left.
    kept_up_at: SimTime,
    peak: Peak,
    /// The highest peak after which the reader caught up, in records.
    cleared: i64,
    /// The records that came back because the reader's position moved back. They did not arrive,
    /// so `trend` omits them.
    returned: i64,
    /// When records last came back.
    returned_at: Option<SimTime>,
    reread: Option<Reread>,
    /// The state epoch of a share partition. Each offset reset raises it.
    state_epoch: i32,
    trend: Trend,
    /// The values of `finished`, in the same buckets as `trend`.
    progress: Trend,
}

impl Backlog {
    /// Whether the reader ever had a record to process.
    pub(crate) fn had_records(&self) -> bool {
        self.records_max > 0 || self.finished > 0
    }

    /// Adds the sample of a partition.
    pub(super) fn record(&mut self, at: SimTime, sample: &LagSample<'_>, cycle: SimDuration) {
        let copied = sample.processed as Offset;
        let (finished, span) = match sample.parts {
            LagParts::Sum => return,
            LagParts::Mirror { task } => {
                self.task = task.1;
                (sample.processed, copied..copied + sample.backlog)
            }
            LagParts::Share {
                leader,
                high_watermark,
                finished,
                ..
            } => {
                // A reset also puts back the finished records above the start offset.
                let (_, epoch) = leader.epochs();
                let is_reset = std::mem::replace(&mut self.state_epoch, epoch) < epoch;
                if is_reset && self.finished > 0 && sample.backlog > self.records {
                    self.returned_at = Some(at);
                }
                (finished, leader.start_offset()..high_watermark)
            }
        };
        self.cycle = cycle;
        self.processed = sample.processed;
        self.add(at, sample.backlog, finished, span);
    }

    /// Adds a sample of a consumer, which has not read the last `records` of the `committed` ones.
    pub(crate) fn record_consumer(
        &mut self,
        at: SimTime,
        records: i64,
        committed: Offset,
        cycle: SimDuration,
    ) {
        let position = committed - records;
        self.cycle = cycle;
        self.add(
            at,
            records,
            self.finished.max(position.max(0) as u64),
            position..committed,
        );
    }

    /// Whether more load would make it larger. A burst like one that the reader has handled before does not count.
    pub(crate) fn is_growing(&self) -> bool {
        let is_clear = match self.outlook() {
            Outlook::Grows => self.at > SimTime::ZERO + self.in_flight_time() * 2,
            Outlook::Stuck(_) | Outlook::Down(_) => self.wait > self.in_flight_time(),
            _ => false,
        };
        let arrived = self.reread.map_or(self.records, |it| {
            self.records.min(it.before + self.growth_in(it))
        });
        is_clear && arrived > self.cleared + self.cleared / 4 && !self.is_between_steps()
    }

    /// Whether the reader rereads records, and two of its largest steps would undo all growth.
    fn is_between_steps(&self) -> bool {
        self.reread
            .is_some_and(|it| self.growth_in(it) < 2 * it.largest_step)
    }

    /// Returns the records that arrivals have added since the lowest point of a reread.
    fn growth_in(&self, reread: Reread) -> i64 {
        self.records - self.returned - reread.lowest
    }

    /// Adds the sum of the latest samples of all partitions. Its records wait as long as theirs.
    pub(super) fn record_sum<'a>(&mut self, at: SimTime, parts: impl Iterator<Item = &'a Self>) {
        let (mut records, mut finished, mut wait) = (0, 0, SimDuration::ZERO);
        self.task = TaskState::Running;
        self.returned = 0;
        self.processed = 0;
        for part in parts {
            self.returned += part.returned;
            self.returned_at = self.returned_at.max(part.returned_at);
            self.processed += part.processed;
            records += part.records;
            finished += part.finished;
            wait = wait.max(part.wait);
            self.cycle = part.cycle;
            if self.task == TaskState::Running {
                self.task = part.task;
            }
        }
        self.update(at, records, finished, wait);
    }

    /// Adds a sample with a backlog of `records`. `span` holds the new values of `oldest` and
    /// `end`.
    fn add(&mut self, at: SimTime, records: i64, finished: u64, span: Range<Offset>) {
        let wait = self.follow_probe(at, records, &span);
        if span.start < self.oldest {
            self.returned_at = Some(at);
        }
        if self.returned_at == Some(at) {
            let arrived = (span.end - self.end).max(0);
            let done = finished.saturating_sub(self.finished) as i64;
            self.returned += (records - (self.records + arrived - done)).max(0);
        }
        self.oldest = span.start;
        self.end = span.end;
        self.update(at, records, finished, wait);
    }

    fn update(&mut self, at: SimTime, records: i64, finished: u64, wait: SimDuration) {
        self.follow_reread(at, records, finished);
        if records > 0 || finished > self.finished {
            self.busy = Some((self.busy.map_or(self.at, |(from, _)| from), at));
        }
        if self.records == 0 || finished > self.finished {
            let ([longest, second], pause) = (self.pauses, self.at - self.moved_at);
            self.pauses = [longest.max(pause), pause.clamp(second, longest)];
            self.moved_at = at;
        }
        if self.records > 0 {
            self.empty_since = at;
        }
        // The previous sample had its own time in flight.
        let was_behind = self.kept_up_at < self.at;
        self.wait = wait;
        if wait <= self.in_flight_time() {
            self.kept_up_at = at;
        }
        let has_caught_up = was_behind && self.kept_up_at == at;
        if has_caught_up {
            self.caught_up_at = Some(at);
        }
        if has_caught_up || records == 0 {
            self.cleared = self.cleared.max(self.peak.records);
            (self.peak, self.pauses) = Default::default();
        }
        if records >= self.peak.records {
            let earlier_fall = self.peak.earlier_fall.max(self.peak.fall);
            self.peak = Peak {
                at,
                records,
                finished,
                fall: 0,
                earlier_fall,
            };
        }
        self.peak.fall = self.peak.fall.max(self.peak.records - records);
        self.at = at;
        self.records = records;
        self.finished = finished;
        self.trend.add(at, records - self.returned);
        self.progress.add(at, finished as i64);
    }

    fn follow_reread(&mut self, at: SimTime, records: i64, finished: u64) {
        let is_rereading = |since| self.kept_up_at - since <= self.in_flight_time() * 2;
        if !self.returned_at.is_some_and(is_rereading) {
            self.reread = None;
            return;
        }
        // A reset does not excuse a reader that was already falling behind.
        if self.reread.is_none() && (self.returned_at != Some(at) || self.is_growing()) {
            return;
        }
        let lowest = records - self.returned;
        let largest_step = finished.saturating_sub(self.finished) as i64;
        let reread = self.reread.get_or_insert(Reread {
            before: self.records,
            lowest,
            largest_step,
        });
        reread.lowest = reread.lowest.min(lowest);
        reread.largest_step = reread.largest_step.max(largest_step);
    }

    /// Returns the new `wait`, and starts a new probe if the reader has passed the current one.
    fn follow_probe(&mut self, at: SimTime, records: i64, span: &Range<Offset>) -> SimDuration {
        match self.probe.take() {
            _ if records == 0 => SimDuration::ZERO,
            Some((since, end)) if span.start < end => {
                // The end falls when records are deleted.
                self.probe = Some((since, end.min(span.end)));
                self.wait.max(at - since)
            }
            finished => {
                self.probe = Some((at, span.end));
                // The record waited at least until the previous sample.
                finished.map_or(SimDuration::ZERO, |(since, _)| self.at - since)
            }
        }
    }

    /// Whether progress has paused for much longer than it did before, as between two large polls.
    fn is_stuck(&self) -> bool {
        let pause = self.at - self.moved_at;
        self.records > 0 && self.is_overdue(pause) && pause > self.pauses[0] * 2
    }

    /// Whether progress has paused repeatedly.
    pub(super) fn takes_turns(&self) -> bool {
        self.pauses[1] > IN_FLIGHT_MIN / 2
    }

    fn in_flight_time(&self) -> SimDuration {
        self.cycle * 2 + IN_FLIGHT_MIN
    }

    /// Whether a record that has waited for `wait` is no longer in flight. The limit is capped at
    /// half of the elapsed time, so that a short run can also show a reader that is behind.
    fn is_overdue(&self, wait: SimDuration) -> bool {
        wait > self.in_flight_time().min((self.at - SimTime::ZERO) / 2)
    }

    /// Returns the records that were processed per second, from the first to the last time at which
    /// the reader had any.
    pub fn throughput_per_s(&self) -> f64 {
        self.per_busy_second(self.processed)
    }

    fn finished_per_s(&self) -> f64 {
        self.per_busy_second(self.finished)
    }

    fn per_busy_second(&self, records: u64) -> f64 {
        match self.busy {
            Some((from, until)) if from < until => records as f64 / seconds(until - from),
            _ => 0.0,
        }
    }

    /// Returns the change of the backlog at the end of the run, in records per second. It is 0
    /// without a clear trend.
    pub fn growth_per_s(&self) -> f64 {
        match self.fall_in_steps().unwrap_or_else(|| self.trend_per_s()) {
            growth if self.records == 0 || growth < 0.0 && self.is_stuck() => 0.0,
            growth if growth > 0.0 && self.is_between_steps() => 0.0,
            growth => growth,
        }
    }

    /// Returns the growth of a backlog that has fallen in a few large steps, which show no slope: the
    /// arrivals since the peak, less the throughput up to the last step.
    fn fall_in_steps(&self) -> Option<f64> {
        let (peak, since, pause) = (self.peak, self.at - self.peak.at, self.pauses[1]);
        let arrived = self.records - peak.records + (self.finished - peak.finished) as i64;
        let throughput = self.finished as f64 / seconds(self.moved_at - self.busy?.0);
        let growth = arrived as f64 / seconds(since) - throughput;
        let has_few_steps = self.takes_turns() && pause < since && since < pause * 8;
        (has_few_steps && peak.fall > peak.earlier_fall && growth < -throughput / 10.0)
            .then_some(growth)
    }

    fn trend_per_s(&self) -> f64 {
        // If the backlog has dropped more than twice as far as it did before the peak, the reader
        // is recovering. Only the samples since the peak then predict the future.
        let peak = self.peak;
        let has_turned = peak.fall > 2 * peak.earlier_fall && self.is_overdue(self.wait);
        let buckets = if has_turned {
            self.trend.recent(self.at, self.at - peak.at)
        } else {
            self.trend.buckets()
        };
        if has_turned && buckets.len() < 3 {
            return (self.records - peak.records) as f64 / seconds(self.at - peak.at);
        }
        let longest = (buckets.len() / 4).max(1);
        std::iter::successors(Some(longest), |length| Some(length / 2))
            .take_while(|&length| length > 0 && 3 * length <= buckets.len())
            .find_map(|length| self.slope(&buckets[buckets.len() - 3 * length..]))
            .unwrap_or(0.0)
    }

    /// Returns the slope of the last `buckets` in records per second, if their three thirds rise or fall at
    /// a similar rate.
    fn slope(&self, buckets: &[Bucket]) -> Option<f64> {
        let length = buckets.len() / 3;
        let [a, b, c] = [0, 1, 2].map(|third| Bucket::of(&buckets[third * length..][..length]));
        let has_direction = a.is_below(b) && b.is_below(c) || c.is_below(b) && b.is_below(a);
        let is_even = (0.5..=2.0).contains(&(a.growth_per_s(b) / b.growth_per_s(c)));
        // Samples from before the reader fell behind would flatten the slope.
        let fell_behind = (a.first..c.last).contains(&self.kept_up_at);
        let slope = if fell_behind { b } else { a }.growth_per_s(c);
        // Records in flight come and go. Only a large or lasting rise of their number is a trend.
        let period = c.last - a.first;
        let is_lasting = period > (self.in_flight_time() * 10).max(a.first - SimTime::ZERO);
        let gain_min = if is_lasting { 0 } else { GAIN_MIN };
        // A rising load also adds records in flight, but they wait no longer (Little's law).
        let waits_longer =
            c.min as f64 * self.throughput_in(a) > a.max as f64 * self.throughput_in(c);
        let is_clear = self.is_overdue(self.wait)
            || (c.min - a.max > gain_min && self.is_overdue(period) && waits_longer);
        // Every backlog rises between two polls. That is a trend only if the next poll is overdue.
        let outlasts_poll = c.last - a.first > self.cycle || self.is_stuck();
        (has_direction && is_even && is_clear && outlasts_poll).then_some(slope)
    }

    /// Returns the records per second that were processed in a part of `trend`, since the sample before it.
    fn throughput_in(&self, part: Bucket) -> f64 {
        let buckets = self.progress.buckets();
        let before = buckets.iter().rfind(|it| it.last < part.first);
        let (from, earlier) = before.map_or((SimTime::ZERO, 0), |it| (it.last, it.max));
        let last = buckets[buckets.partition_point(|it| it.last < part.last)];
        (last.max - earlier) as f64 / seconds(part.last - from)
    }

    /// Predicts its future from the trend, and from how long records wait.
    pub fn outlook(&self) -> Outlook {
        let growth = self.growth_per_s();
        let is_empty = self.records == 0;
        match self.task {
            TaskState::Failed(_) => Outlook::Down(self.task),
            TaskState::Stopped if !is_empty => Outlook::Down(self.task),
            // Under steady traffic, a backlog is often empty for a moment.
            _ if is_empty && self.is_idle() => Outlook::Gone(self.empty_since),
            _ if self.is_stuck() => Outlook::Stuck(self.moved_at),
            _ if growth > 0.0 => Outlook::Grows,
            // So few samples show neither a trend nor how long records wait.
            _ if self.trend.buckets().len() < 3 && self.exceeds_in_flight() => Outlook::Steady,
            _ if !self.is_overdue(self.wait) => Outlook::KeepsUp(self.caught_up_at),
            _ if growth < 0.0 => {
                let left_ns = (self.records as f64 / -growth * 1e9) as u64;
                Outlook::Shrinks(self.at + SimDuration::from_nanos(left_ns))
            }
            _ => Outlook::Steady,
        }
    }

    /// Whether it has more records than the reader processes while one is in flight.
    fn exceeds_in_flight(&self) -> bool {
        self.records as f64 > self.finished_per_s() * seconds(self.in_flight_time())
    }

    /// Whether the reader has had no records for a while.
    fn is_idle(&self) -> bool {
        self.busy
            .is_none_or(|(_, until)| self.at - until > IN_FLIGHT_MIN)
    }
}

fn seconds(duration: SimDuration) -> f64 {
    duration.as_nanos() as f64 / 1e9
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Samples a queue every 100 ms. `rates` gives the records that arrive in each step, and the
    /// number that can be processed.
    fn queue(duration_s: u64, rates: impl Fn(u64) -> (i64, i64)) -> Backlog {
        let (mut backlog, mut oldest, mut end) = (Backlog::default(), 0, 0);
        for step in 1..=duration_s * 10 {
            let (arrivals, capacity) = rates(step);
            oldest = (oldest + capacity).min(end);
            end += arrivals;
            let at = SimTime::from_millis(step * 100);
            backlog.add(at, end - oldest, oldest as u64, oldest..end);
        }
        backlog
    }

    #[test]
    fn records_in_flight_are_not_a_backlog_even_under_a_rising_load() {
        for backlog in [
            queue(60, |step| ((step * 7 % 13) as i64, 100)),
            queue(60, |step| (step as i64, 1_000)),
            queue(60, |step| (10, if step % 10 == 0 { 1_000 } else { 0 })),
        ] {
            assert_eq!(backlog.outlook(), Outlook::KeepsUp(None));
        }
    }

    #[test]
    fn an_overload_grows_before_any_record_has_waited_long() {
        let backlog = queue(10, |_| (10, 9));
        assert_eq!(backlog.outlook(), Outlook::Grows);
        assert_eq!(backlog.growth_per_s().round(), 10.0);
    }

    #[test]
    fn a_slight_overload_grows() {
        // 2.5 % of 20 records a second, and 0.1 % of 10,000.
        assert!(queue(60, |step| (2, if step % 20 == 0 { 1 } else { 2 })).is_growing());
        assert!(queue(60, |_| (1_000, 999)).is_growing());
    }

    #[test]
    fn an_overload_by_bursts_grows_although_it_shrinks_between_them() {
        let backlog = queue(60, |step| (if step % 50 == 1 { 1_000 } else { 0 }, 15));
        assert_eq!(backlog.outlook(), Outlook::Grows);
        assert!((40.0..60.0).contains(&backlog.growth_per_s()));
    }

    #[test]
    fn only_arrivals_make_a_backlog_grow() {
        // Ten records arrive in each step, and every second step moves the position back by 30.
        let is_growing = [10, 9].map(|capacity| {
            let (mut backlog, mut oldest) = (Backlog::default(), 10_000);
            for step in 1..=200 {
                oldest += capacity - if step % 2 == 0 { 30 } else { 0 };
                let (at, end) = (SimTime::from_millis(step as u64 * 100), 10_000 + step * 10);
                backlog.add(at, end - oldest, (step * capacity) as u64, oldest..end);
            }
            backlog.is_growing()
        });
        assert_eq!(is_growing, [false, true]);
    }

    #[test]
    fn after_a_reset_a_rise_counts_once_it_exceeds_two_steps() {
        // A reset puts 1,000 records back. The reader takes one step of 300, and then pauses.
        let is_growing = [200, 700].map(|steps| {
            let mut backlog = Backlog::default();
            for step in 1..=steps {
                let finished = if step > 50 { 350 } else { step };
                let oldest = 999 + finished - if step >= 50 { 1_000 } else { 0 };
                let (at, end) = (SimTime::from_millis(step as u64 * 100), 1_000 + step);
                backlog.add(at, end - oldest, finished as u64, oldest..end);
            }
            backlog.is_growing()
        });
        assert_eq!(is_growing, [false, true]);
    }

    #[test]
    fn the_end_of_a_recovery_is_predicted() {
        // Nothing is processed from 5 s to 18 s. Then the backlog falls by 100 records per second.
        let rates = |step| (10, if (50..180).contains(&step) { 0 } else { 20 });
        let Outlook::Shrinks(predicted) = queue(20, rates).outlook() else {
            panic!("{:?}", queue(20, rates).outlook());
        };
        let Outlook::KeepsUp(Some(actual)) = queue(60, rates).outlook() else {
            panic!("{:?}", queue(60, rates).outlook());
        };
        assert_eq!(predicted.as_secs(), 31);
        assert!(actual.as_secs().abs_diff(31) <= 2, "{actual}");
    }

    #[test]
    fn a_standing_backlog_is_found_in_a_long_run_with_bounded_memory() {
        let backlog = queue(3_600, |step| (10, if step < 100 { 0 } else { 10 }));
        assert_eq!(backlog.outlook(), Outlook::Steady);
        assert!(backlog.trend.buckets().len() <= super::super::trend::BUCKETS_MAX);
    }

    #[test]
    fn throughput_ignores_the_time_after_a_job_has_finished() {
        let backlog = queue(60, |step| (if step == 1 { 1_000 } else { 0 }, 10));
        let gone = SimTime::from_millis(10_100);
        assert_eq!(backlog.outlook(), Outlook::Gone(gone));
        assert_eq!(backlog.finished_per_s().round(), 99.0);
    }

    #[test]
    fn the_pause_between_two_large_polls_is_no_stall() {
        let backlog = queue(59, |step| {
            (
                if step == 1 { 9_000 } else { 0 },
                if step % 50 == 0 { 400 } else { 0 },
            )
        });
        assert!(matches!(backlog.outlook(), Outlook::Shrinks(_)));
    }

    #[test]
    fn a_few_large_steps_give_the_mean_rate() {
        let backlog = queue(120, |step| {
            (
                if step <= 600 { 24 } else { 0 },
                if step % 250 == 0 { 2_000 } else { 0 },
            )
        });
        assert_eq!(backlog.growth_per_s().round(), -80.0);
    }

    #[test]
    fn a_stalled_backlog_grows_at_the_arrival_rate() {
        for stall in (0..560).step_by(10) {
            let backlog = queue(60, |step| (2, if step < stall { 10 } else { 0 }));
            assert_eq!(backlog.growth_per_s().round(), 20.0, "{stall}");
        }
    }

    #[test]
    fn a_stalled_backlog_does_not_shrink() {
        let backlog = queue(60, |step| {
            (
                if step == 1 { 9_000 } else { 0 },
                if step <= 560 { 10 } else { 0 },
            )
        });
        assert_eq!(
            backlog.outlook(),
            Outlook::Stuck(SimTime::from_millis(56_000))
        );
        assert_eq!(backlog.growth_per_s(), 0.0);
    }

    #[test]
    fn a_task_that_is_down_does_not_keep_up() {
        let mut backlog = queue(60, |_| (1, 1));
        backlog.task = TaskState::Stopped;
        assert_eq!(backlog.outlook(), Outlook::Down(TaskState::Stopped));
    }
}
