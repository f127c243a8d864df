//! Any text can be read and reported as a log.

use isrlab_log_reports::{document, write_files};
use isrlab_logs::Logs;
use proptest::prelude::*;

/// Pieces of real lines in any order, and anything else.
fn piece() -> impl Strategy<Value = String> {
    let lines: Vec<String> = include_str!("../logs/lines.log")
        .lines()
        .map(str::to_owned)
        .collect();
    let cut = (
        prop::sample::select(lines),
        any::<prop::sample::Index>(),
        any::<prop::sample::Index>(),
    );
    let cut = cut.prop_map(|(line, a, b)| {
        let (a, b) = (a.index(line.len() + 1), b.index(line.len() + 1));
        line[a.min(b)..a.max(b)].to_owned()
    });
    prop_oneof![8 => cut, 1 => "\\PC{0,8}", 1 => Just("\n".to_owned()), 1 => "-?[0-9]{1,20}"]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(100))]

    #[test]
    fn is_read_without_a_panic(pieces in prop::collection::vec(piece(), 1..40)) {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, pieces.concat()).unwrap();
        let logs = Logs::read(&[file.path().into()]).unwrap();
        let found = document(&logs);
        prop_assert!(!found.text().is_empty());
        let folder = tempfile::tempdir().unwrap();
        write_files(&logs, |name| Ok(folder.path().join(name))).unwrap();
        prop_assert!(folder.path().join("report.html").exists());
    }
}
