//! A toy model whose counts are easy to derive: walks on a square grid.

use isrlab_checker::trace::{PathStep, Variable};
use isrlab_checker::{Describe, PropertyInfo, PropertyResults, StateEvaluation};
use stateright::{Model, Property};
use strum::VariantNames;

/// Walks right or up from the origin, within `side` by `side` points.
#[derive(Clone, Debug)]
pub(crate) struct GridModel {
    pub side: u32,
    /// Points with at least this sum of coordinates violate the property `near`.
    pub near: u32,
    /// A point where stepping panics.
    pub trap: Option<(u32, u32)>,
}

impl GridModel {
    pub(crate) fn new(side: u32) -> Self {
        Self {
            side,
            near: u32::MAX,
            trap: None,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, VariantNames)]
#[strum(serialize_all = "kebab-case")]
pub(crate) enum Walk {
    Right,
    Up,
    Jump,
}

const BEGUN: &str = "the walk has begun";
const OUTSIDE: &str = "the walk is outside";

impl Model for GridModel {
    type State = (u32, u32);
    type Action = Walk;

    fn init_states(&self) -> Vec<(u32, u32)> {
        vec![(0, 0)]
    }

    fn actions(&self, _: &(u32, u32), actions: &mut Vec<Walk>) {
        actions.extend([Walk::Right, Walk::Up, Walk::Jump]);
    }

    fn next_state(&self, &(x, y): &(u32, u32), action: Walk) -> Option<(u32, u32)> {
        assert!(self.trap != Some((x, y)), "stepped into the trap");
        let (x, y) = match action {
            Walk::Right => (x + 1, y),
            Walk::Up => (x, y + 1),
            Walk::Jump => return None,
        };
        (x < self.side && y < self.side).then_some((x, y))
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always("near", |grid: &GridModel, (x, y)| x + y < grid.near),
            Property::always("true", |_, _| true),
            Property::always("never-asked", |_, _| true),
            Property::sometimes(BEGUN, |_, (x, y)| x + y > 0),
            Property::sometimes(OUTSIDE, |_, _| false),
        ]
    }
}

impl Describe for GridModel {
    const MAX_STATES_IF_VIOLATED: u64 = 5_000;

    fn property_info(&self) -> Vec<PropertyInfo> {
        let info = |(name, premise)| PropertyInfo::guarantee(name, "the walk stays near", premise);
        [("near", BEGUN), ("true", BEGUN), ("never-asked", OUTSIDE)]
            .map(info)
            .to_vec()
    }

    fn evaluate(&self, &(x, y): &(u32, u32)) -> PropertyResults {
        let has_begun = x + y > 0;
        PropertyResults::of([
            StateEvaluation {
                is_tested: has_begun,
                is_violated: x + y >= self.near,
            },
            StateEvaluation {
                is_tested: has_begun,
                is_violated: false,
            },
            StateEvaluation {
                is_tested: false,
                is_violated: false,
            },
        ])
    }

    fn action_kinds(&self) -> Vec<String> {
        Walk::VARIANTS.iter().map(|name| name.to_string()).collect()
    }

    fn action_kind(&self, action: &Walk) -> usize {
        *action as usize
    }

    fn title(&self) -> String {
        format!("grid of side {}", self.side)
    }

    fn bound(&self) -> String {
        format!("{} by {} points", self.side, self.side)
    }

    fn action_label(&self, _: &(u32, u32), action: &Walk) -> String {
        format!("walks {action:?}")
    }

    fn participants(&self) -> Vec<String> {
        vec!["south".into(), "north".into()]
    }

    fn message(&self, action: &Walk) -> Option<(usize, usize)> {
        (*action == Walk::Up).then_some((0, 1))
    }

    fn variables(&self, &(x, y): &(u32, u32)) -> Vec<Variable> {
        vec![Variable::new("point: x", x), Variable::new("point: y", y)]
    }

    fn conclusion(&self, _: usize, path: &[PathStep<(u32, u32), Walk>]) -> Vec<String> {
        vec![format!("{} steps away; too far.", path.len() - 1)]
    }
}
