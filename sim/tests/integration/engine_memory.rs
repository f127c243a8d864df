//! The engine allocates nothing in a steady state, however long it runs.
//!
//! Memory is watched through `capacity`, which counts all that grows; `allocation.rs` counts what
//! whole runs ask of the allocator.

use isrlab_sim::engine::{EventQueue, SimDuration, SimTime, Streams};

/// Runs with a constant number pending; the delays are log-uniform from 1 ns to 1 h.
fn run(queue: &mut EventQueue<u32>, events: u32) {
    let mut draws = Streams::new(1).stream("test", "memory");
    for _ in 0..events {
        let (time, event) = queue.pop().expect("the number pending is constant");
        let magnitude = draws.below(42);
        let delay = 1 + draws.below(1 << magnitude);
        queue.push(time + SimDuration::from_nanos(delay), event);
    }
}

#[test]
fn a_long_run_needs_no_more_than_a_short_one() {
    for pending in [1, 4, 30, 100, 3_000] {
        let mut queue = EventQueue::new();
        for event in 0..pending {
            queue.push(SimTime::ZERO, event);
        }
        run(&mut queue, 10_000);
        let early = queue.capacity();
        run(&mut queue, 300_000);
        assert_eq!(queue.len(), pending as usize);
        assert!(queue.capacity() <= (2 * pending as usize).max(200), "{}", queue.capacity());
        assert!(queue.capacity() <= 2 * early, "{early} became {}", queue.capacity());
    }
}
