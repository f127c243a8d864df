//! The event queue compared with a bare loop over the standard library's `BinaryHeap`.
//!
//! `cargo bench -p isrlab-sim --bench queue` prints two tables: the mix of a real run
//! at several numbers of pending events, and hostile patterns of times. The queues take
//! turns, and the medians are shown. `-- --quick` runs a tenth.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::hint::black_box;
use std::time::Duration;

use cpu_time::ProcessTime;
use isrlab_sim::engine::{EventQueue, Scheduler, SimTime};

const REPETITIONS: usize = 7;

/// Times are nanoseconds.
trait Queue: Default {
    fn push(&mut self, time: u64, event: Event);
    fn pop(&mut self) -> (u64, Event);
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Event {
    Produce(u32),
    Fetch(u32),
    Answer(u32),
    Check(u32),
}

impl Event {
    fn number(self) -> u64 {
        match self {
            Event::Produce(n) | Event::Fetch(n) | Event::Answer(n) | Event::Check(n) => n.into(),
        }
    }
}

#[derive(Default)]
struct Binary {
    heap: BinaryHeap<Reverse<(u64, u64, Event)>>,
    pushed: u64,
}

impl Queue for Binary {
    #[inline]
    fn push(&mut self, time: u64, event: Event) {
        self.heap.push(Reverse((time, self.pushed, event)));
        self.pushed += 1;
    }

    #[inline]
    fn pop(&mut self) -> (u64, Event) {
        let Reverse((time, _, event)) = self.heap.pop().expect("an event is pending");
        (time, event)
    }
}

/// The engine's queue alone.
impl Queue for EventQueue<Event> {
    #[inline]
    fn push(&mut self, time: u64, event: Event) {
        EventQueue::push(self, SimTime::from_nanos(time), event);
    }

    #[inline]
    fn pop(&mut self) -> (u64, Event) {
        let (time, event) = EventQueue::pop(self).expect("an event is pending");
        (time.as_nanos(), event)
    }
}

/// The engine with clock and timers.
impl Queue for Scheduler<Event> {
    #[inline]
    fn push(&mut self, time: u64, event: Event) {
        self.schedule(SimTime::from_nanos(time), event);
    }

    #[inline]
    fn pop(&mut self) -> (u64, Event) {
        let event = *self.pop_before(SimTime::MAX).expect("an event is pending");
        (self.now().as_nanos(), event)
    }
}

/// A quick generator for jitter, the same for all queues.
struct Jitter(u64);

impl Jitter {
    #[inline]
    fn below_pow2(&mut self, bits: u32) -> u64 {
        self.0 = self.0.wrapping_mul(0x5851_f42d_4c95_7f2d).wrapping_add(0x1405_7b7e_f767_814f);
        self.0 >> (64 - bits)
    }
}

/// How long after an event the next one of its actor comes.
type Delay = fn(Event, &mut Jitter) -> (u64, Event);

/// A partition has a producer (one record per millisecond), two followers (a request and
/// an answer, with jitter, 1 to 25 ms), and a check every 5 s.
#[inline]
fn real_mix(event: Event, jitter: &mut Jitter) -> (u64, Event) {
    match event {
        Event::Produce(n) => (1_000_000, Event::Produce(n)),
        Event::Fetch(n) => (500_000 + jitter.below_pow2(18), Event::Answer(n)),
        Event::Answer(n) if n.is_multiple_of(2) => (500_000 + jitter.below_pow2(18), Event::Fetch(n)),
        Event::Answer(n) => (12_000_000 + jitter.below_pow2(20), Event::Fetch(n)),
        Event::Check(n) => (5_000_000_000, Event::Check(n)),
    }
}

fn all_equal(event: Event, _: &mut Jitter) -> (u64, Event) {
    (1_000_000, event)
}

/// Every order of magnitude from 1 ns to an hour is as likely as any other.
fn magnitudes(event: Event, jitter: &mut Jitter) -> (u64, Event) {
    let magnitude = (jitter.below_pow2(32) * 42) >> 32;
    ((1 << magnitude) + jitter.below_pow2(20) % (1 << magnitude), event)
}

/// One event in 16 is a timer far away, the others come within a microsecond.
fn far_timers(event: Event, jitter: &mut Jitter) -> (u64, Event) {
    if jitter.below_pow2(4) == 0 {
        (30_000_000_000 + jitter.below_pow2(30), event)
    } else {
        (jitter.below_pow2(10), event)
    }
}

/// Thousands of events an hour away while one loop ticks each nanosecond.
fn one_fast_loop(event: Event, _: &mut Jitter) -> (u64, Event) {
    if event.number() == 0 { (1, event) } else { (3_600_000_000_000, event) }
}

/// Smooth: uniform over a second.
fn uniform(event: Event, jitter: &mut Jitter) -> (u64, Event) {
    (jitter.below_pow2(30), event)
}

fn first_event(number: u32) -> Event {
    match number % 4 {
        0 => Event::Produce(number),
        1 | 2 => Event::Fetch(number),
        _ => Event::Check(number),
    }
}

/// Returns the CPU time and a digest of all popped events.
#[inline(never)]
fn run<Q: Queue>(
    delay: impl Fn(Event, &mut Jitter) -> (u64, Event),
    pending: u32,
    events: u64,
) -> (Duration, u64) {
    let mut queue = Q::default();
    let mut jitter = Jitter(1);
    for number in 0..pending {
        queue.push(u64::from(number % 997) * 1_003, first_event(number));
    }
    let mut digest = 0u64;
    let start = ProcessTime::now();
    for _ in 0..events {
        let (time, event) = queue.pop();
        digest = digest.rotate_left(5) ^ time ^ event.number();
        let (delay, next) = delay(event, &mut jitter);
        queue.push(time + delay, next);
    }
    (start.elapsed(), black_box(digest))
}

struct Contender {
    name: &'static str,
    real_mix: fn(u32, u64) -> (Duration, u64),
    hostile: fn(Delay, u32, u64) -> (Duration, u64),
}

fn contender<Q: Queue>(name: &'static str) -> Contender {
    Contender {
        name,
        real_mix: |pending, events| run::<Q>(real_mix, pending, events),
        hostile: |delay, pending, events| run::<Q>(delay, pending, events),
    }
}

fn table(title: &str, contenders: &[Contender], columns: &[(String, u32, u64, Option<Delay>)]) {
    let mut rates = vec![vec![Vec::new(); columns.len()]; contenders.len()];
    for _ in 0..REPETITIONS {
        for (column, &(_, pending, events, delay)) in columns.iter().enumerate() {
            let mut digest = None;
            for (row, contender) in contenders.iter().enumerate() {
                let (time, found) = match delay {
                    None => (contender.real_mix)(pending, events),
                    Some(delay) => (contender.hostile)(delay, pending, events),
                };
                assert_eq!(*digest.get_or_insert(found), found, "{} pops another order", contender.name);
                rates[row][column].push(events as f64 / time.as_secs_f64() / 1e6);
            }
        }
    }
    println!("\n{title}: M events per CPU second (ratio to the bare BinaryHeap loop)\n");
    print!("{:<12}", "queue");
    for (name, ..) in columns {
        print!("{name:>16}");
    }
    println!();
    let mut bare = vec![0.0; columns.len()];
    for (row, contender) in contenders.iter().enumerate() {
        print!("{:<12}", contender.name);
        for column in 0..columns.len() {
            let rates = &mut rates[row][column];
            rates.sort_by(f64::total_cmp);
            let median = rates[rates.len() / 2];
            if row == 0 {
                bare[column] = median;
            }
            print!("{:>16}", format!("{median:.1} ({:.2})", median / bare[column]));
        }
        println!();
    }
}

const EXPLANATION: &str = "\
Each column keeps a fixed number of events pending: it pops the next event and pushes its successor.
A cell shows millions of events per CPU second and, in parentheses, the ratio to BinaryHeap (higher is
better). EventQueue is the simulator's queue. Scheduler adds the clock and timers.
  the mix            producers every 1 ms, fetches that take 0.5 to 13 ms, a check every 5 s
  all equal          successor 1 ms later, many events at the same time
  uniform            successor within about a second, all delays equally likely
  magnitudes         successor after 1 ns to an hour, all powers of two equally likely
  far timers         one successor in 16 after 30 s, the others within a microsecond
  one fast loop      one source every nanosecond, the others every hour";

fn main() {
    println!("{EXPLANATION}");
    let scale = if std::env::args().any(|argument| argument == "--quick") { 10 } else { 1 };
    let contenders = [
        contender::<Binary>("BinaryHeap"),
        contender::<EventQueue<Event>>("EventQueue"),
        contender::<Scheduler<Event>>("Scheduler"),
    ];
    let mix: Vec<_> = [4, 8, 16, 32, 100, 300, 1_000, 3_000, 30_000]
        .map(|pending| (format!("{pending} pending"), pending, 4_000_000 / scale, None))
        .into();
    table("The mix of a run", &contenders, &mix);
    let patterns: [(&str, Delay); 6] = [
        ("all equal", all_equal),
        ("uniform", uniform),
        ("magnitudes", magnitudes),
        ("far timers", far_timers),
        ("one fast loop", one_fast_loop),
        ("the mix", real_mix),
    ];
    let hostile: Vec<_> =
        patterns.map(|(name, delay)| (name.to_owned(), 3_000, 400_000 / scale, Some(delay))).into();
    table("Hostile patterns, 3000 pending", &contenders, &hostile);
}
