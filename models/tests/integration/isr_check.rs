//! What is special about `check isr`.

use crate::command::{answers, run};

const SMALL: &str = "isr --followers 1 --lag 2 --gap 1 --start established";

#[test]
fn the_old_rule_is_refuted_and_that_is_as_expected() {
    let (code, out, progress) = run(&format!("{SMALL} --rule pre-4485 --question removal --full"));
    assert_eq!(code, 0, "{out}");
    assert!(out.contains("diligent-removed: 1; expected"), "{out}");
    assert!(out.contains("refutes the next tighter bound"), "{out}");
    assert!(progress.contains("settings: done"), "{progress}");
}

#[test]
fn an_answer_without_a_bound_comes_with_a_run_that_goes_round_its_cycle() {
    let answers = answers(&format!("{SMALL} --rule proposed-4485 --behaviour returning --question g2"));
    let outside = answers.matrix.iter().find(|cell| cell.claim == "g2-outside").expect("asked");
    assert_eq!(outside.value.as_deref(), Some("unbounded"));
    let trace = answers.trace(outside).expect("a counterexample");
    assert!(trace.steps.len() > 6 && trace.steps[trace.steps.len() - 1].claims[0].premise);
    let scenario = (outside.scenario)(Some(trace)).expect("expressible").expect("refuted");
    assert!(scenario.contains("There is none"), "{scenario}");
    assert!(answers.sentences.iter().any(|sentence| sentence.verdicts[0].1.contains("refuted: a cycle")));
}

#[test]
fn a_premise_that_is_never_true_makes_a_strict_run_inconclusive() {
    let never = format!("{SMALL} --rule proposed-4485 --behaviour diligent --question g2");
    assert_eq!(run(&never).0, 0);
    let (code, out, _) = run(&format!("{never} --strict"));
    assert_eq!(code, 3);
    assert!(out.contains("Never tested: claim \"g2-at-removal\""), "{out}");
}

#[test]
fn an_action_that_is_never_taken_makes_a_strict_run_inconclusive() {
    // There are no formulas for a steady producer, so only what is not exercised can matter.
    let common = format!("{SMALL} --rule equal-leo --behaviour any --question invariants");
    let (code, out, _) = run(&format!("{common} --writes 0 --steady"));
    assert_eq!(code, 0, "{out}");
    assert!(out.contains("action \"append\" never happened"), "{out}");
    assert_eq!(run(&format!("{common} --writes 0 --steady --strict")).0, 3);
    assert_eq!(run(&format!("{common} --strict")).0, 0);
}

#[test]
fn a_limit_of_memory_makes_it_inconclusive() {
    let (code, out, _) = run(&format!("{SMALL} --max-memory 1MB"));
    assert_eq!(code, 3, "{out}");
    assert!(out.contains("stopped by the memory limit"), "{out}");
}
