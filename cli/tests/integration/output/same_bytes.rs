//! The same replay gives the same bytes, however often and on however many threads it is run.

use crate::common::*;

fn same(lab: &Lab, a: &str, b: &str) {
    assert_eq!(lab.names(a), lab.names(b));
    for name in lab.names(a) {
        let (a, b) = (
            lab.bytes(&format!("{a}/{name}")),
            lab.bytes(&format!("{b}/{name}")),
        );
        assert!(a == b, "{name} differs ({} and {} bytes)", a.len(), b.len());
    }
}

#[test]
fn one_thread_two_threads_and_once_more() {
    let lab = Lab::new();
    let text = SMALL.replace(
        "[\"post-4485\"]",
        "[\"pre-4485\", \"post-4485\", \"kafka-2.5\"]",
    );
    lab.write("small.toml", text.replace("3s", "1s"));
    let args = ["replay", "small.toml", "--seeds", "2"];
    let run = |more: &[&str]| lab.run(&[&args[..], more].concat()).code(0).out;
    let one = run(&["--threads", "1", "--out", "one"]);
    let two = run(&["--threads", "2", "--out", "two"]);
    let many = run(&["--threads", "1024", "--out", "many"]);
    assert_eq!(one.replace("Report: one", "Report: two"), two);
    assert_eq!(one.replace("Report: one", "Report: many"), many);
    same(&lab, "one", "two");
    same(&lab, "one", "many");
    let again = run(&["--threads", "1", "--out", "one"]);
    assert!(
        again
            .lines()
            .zip(one.lines())
            .filter(|(again, one)| again != one)
            .count()
            <= 1,
        "{again}"
    );
    same(&lab, "one", "two");
}

#[test]
#[ignore = "writes all files of the library twice: .ci/full searches"]
fn the_library_gives_the_same_bytes_on_one_and_two_threads() {
    let list = Lab::new().run_line("isrlab list --format json").json();
    for scenario in list.as_array().unwrap() {
        let (lab, name) = (Lab::new(), scenario["name"].as_str().unwrap());
        for threads in ["1", "2"] {
            lab.run(&["replay", name, "--threads", threads, "--out", threads])
                .code(0);
        }
        same(&lab, "1", "2");
    }
}
