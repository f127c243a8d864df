//! Conditions that are selected by an index.

use isrlab_checker::{Indexed, MAX_PROPERTIES};

use super::grid::Grid;

impl Indexed for Grid {
    fn condition(&self, index: usize, &(x, _): &(u32, u32)) -> bool {
        index == x as usize
    }
}

#[test]
fn every_property_can_have_a_condition_and_a_premise() {
    for index in 0..2 * MAX_PROPERTIES {
        assert!(Grid::condition_at(index)(&Grid::new(1), &(index as u32, 0)));
    }
}
