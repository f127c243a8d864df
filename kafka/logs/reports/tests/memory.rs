//! The tables of `isrlab logs --out` take little memory beyond that of the logs. This test has a binary of its own,
//! because it counts the allocations of the whole process.

#[allow(dead_code, reason = "the tests of the other reports use the rest")]
#[path = "../../../../reports/tests/memory/allocator.rs"]
mod allocator;

use isrlab_log_reports::write_tables;
use isrlab_logs::Logs;

/// Returns the peak bytes for reading this many ISR changes, and the further ones for writing their tables.
fn peaks(changes: usize) -> (usize, usize) {
    let line = |index: usize| {
        let (second, milli) = (index / 1000, index % 1000);
        let isr = ["1,2,3", "1,2"][index / 20 % 2];
        format!(
            "[2026-03-04 09:00:{second:02},{milli:03}] INFO [Partition t-{} broker=1] ISR updated to {isr} \
             and version updated to {} (kafka.cluster.Partition)\n",
            index % 20,
            index / 20 + 1
        )
    };
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("server.log");
    std::fs::write(&file, (0..changes).map(line).collect::<String>()).unwrap();

    let (logs, reading) = allocator::peak_of(|| Logs::read(&[file]).unwrap());
    let write = || write_tables(&logs, |name| Ok(folder.path().join(name))).unwrap();
    let ((), writing) = allocator::peak_of(write);
    (reading, writing)
}

#[test]
fn writing_grows_far_less_than_reading() {
    let (reading_few, writing_few) = peaks(500);
    let (reading_many, writing_many) = peaks(2_500);
    assert!(
        writing_many.saturating_sub(writing_few) < (reading_many - reading_few) * 3 / 10,
        "reading takes {reading_few} and {reading_many} bytes, writing {writing_few} and {writing_many}"
    );
}
