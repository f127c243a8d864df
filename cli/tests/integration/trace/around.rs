//! `--around`.

use crate::common::Lab;

#[test]
fn the_first_matching_change_is_the_centre() {
    let lab = Lab::new();
    let around =
        |options| lab.run_line(&format!("isrlab trace kafka-4485-stall --around {options}"));
    around("isr-shrink --broker 2 --partition orders-0")
        .code(0)
        .err_has("the first isr-shrink is at 20.000 s")
        .out_has("from 19.950 s to");
    around("isr-expand --window 0s")
        .code(0)
        .out_has("from 20.030 s to 20.030 s")
        .out_has(" isr-expand ");
    around("fault").code(0).out_has("fault=f3-stall");
    for never in [
        "isr-shrink --broker 3",
        "isr-shrink --profile post-4485",
        "violation --profile post-4485",
        "shrink",
    ] {
        around(never)
            .code(4)
            .out_is("")
            .err_has("no change matches");
    }
    around("fault --from 1s")
        .code(2)
        .err_has("cannot be used with");
    lab.run_line("isrlab trace kafka-4485-stall --window 2s")
        .code(2)
        .err_has("--around <EVENT>");
    lab.run_line("isrlab trace timestamps-failover --around election")
        .code(0)
        .out_has(" election ");
}
