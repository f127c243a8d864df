//! Adds layers to a [`Scenario`]: rules, invariants, overrides such as `--set KEY=VALUE`, and the values of a sweep.

use itertools::Itertools;

use super::rule_file::RuleFile;
use super::{Runs, Scenario};
use crate::sweep::Axis;
use crate::text::diagnostic::{LoadError, Problem};
use crate::text::layer::{Layer, LayerKind};

/// Keys that only select, sample or judge runs. Overriding them keeps the expectations of a built-in scenario.
const RUN_KEYS: [&str; 4] = ["allow", "seed", "sample.every", "compare"];

/// The top-level keys that the fuzzer replaces with random values if `fuzz.random.cluster` is set.
const DRAWN_KEYS: [&str; 7] = [
    "brokers",
    "broker",
    "topic",
    "producer",
    "consumer",
    "mirror",
    "share-group",
];

impl Scenario {
    /// Adds a user-defined ISR rule or formula, like `--rule`.
    ///
    /// # Errors
    /// If the scenario has a rule or an invariant with the same name.
    pub fn with_rule(&self, rule: &RuleFile) -> Result<Scenario, LoadError> {
        self.with_layers([rule.layer.clone()])
    }

    /// Replaces values, like `--set KEY=VALUE`. Earlier overrides stay. Values need no quotes.
    ///
    /// # Errors
    /// If a key cannot be set, or if the scenario has mistakes with the new value.
    pub fn with_overrides<T: AsRef<str>>(
        &self,
        overrides: &[(T, T)],
    ) -> Result<Scenario, LoadError> {
        let layer = |(key, value): &(T, T)| {
            Layer::of_override(LayerKind::Set, key.as_ref(), value.as_ref())
        };
        self.with_layers(overrides.iter().map(layer))
    }

    /// Checks the overrides for fuzzing with `fuzz.random.cluster`, which generates its own brokers, topics and
    /// clients.
    ///
    /// # Errors
    /// If an override changes a broker, a topic or a client, because the fuzzer would discard that change.
    pub fn refuse_overrides_of_drawn_tables(&self) -> Result<(), LoadError> {
        let root = &self.blueprint.root;
        let drawn = DRAWN_KEYS.into_iter().filter(|key| root.has(key));
        let Some(span) = drawn
            .flat_map(|key| root.entry(key).override_spans())
            .next()
        else {
            return Ok(());
        };

        let key = self.input.sources.layer(span).key().unwrap_or_default();
        let message = "has no effect, because the search draws random brokers, topics and clients";
        let accepted = "this key in a search of your own scenario, without fuzz.random.cluster";
        let problem = Problem::new(span, key, message).accepted(accepted);
        Err(self.input.resolve(problem))
    }

    /// Whether a scenario made of `layers` would have the same runs as this scenario, and allow the same violations.
    pub(crate) fn runs_like(&self, layers: Vec<Layer>) -> bool {
        // Expectations are not compared. `Runs::Changed` drops a built-in scenario's expectations, so it loads even if
        // they no longer fit the new layers.
        self.reload(layers, Runs::Changed)
            .is_ok_and(|other| self.has_runs_of(&other))
    }

    /// Whether `other` has the same runs as this scenario, and allows the same violations.
    fn has_runs_of(&self, other: &Scenario) -> bool {
        let file = self.file();
        let other_file = other.file();

        // If the fuzzer generates the cluster, even setting a key to its default is a change, because the key would
        // otherwise get a random value.
        let is_random = file
            .fuzz
            .as_ref()
            .is_some_and(|fuzz| fuzz.random_cluster == Some(true));
        let has_same_drawable_values = file.settings == other_file.settings
            && file.links == other_file.links
            && file.sample_every == other_file.sample_every
            && file.partition_packets == other_file.partition_packets;
        // With a user-defined ISR rule, the fuzzer has its own default for `fixed`. So even `fixed = "none"` is a
        // change.
        let has_rule = !self.rules().is_empty();
        self.seed() == other.seed()
            && self.sample_every() == other.sample_every()
            && self.profiles() == other.profiles()
            && file.allow == other_file.allow
            && file.open_ended.unwrap_or_default() == other_file.open_ended.unwrap_or_default()
            && file.fuzz == other_file.fuzz
            && (!is_random || has_same_drawable_values)
            && (!has_rule || file.fixed.is_empty() == other_file.fixed.is_empty())
            && self.has_clusters_of(other)
    }

    /// Whether both scenarios have the same cluster under each selected profile.
    pub fn has_clusters_of(&self, other: &Scenario) -> bool {
        self.selected()
            .iter()
            .all(|profile| self.cluster_spec(profile) == other.cluster_spec(profile))
    }

    /// Returns the scenario for one cell of a sweep, which is one value for each varied key. `point` pairs each
    /// [`Axis`] with the index of its value. Earlier overrides stay.
    ///
    /// # Errors
    /// If a key cannot be set, or if the scenario has mistakes with the values.
    ///
    /// # Panics
    /// If an axis has no value with that index.
    pub fn at(&self, point: &[(&Axis, usize)]) -> Result<Scenario, LoadError> {
        let layers = point.iter().map(|(axis, value)| {
            Layer::of_override(LayerKind::Vary, axis.key(), axis.values()[*value].text())
        });
        let runs = if self.drops_expectations(point.iter().map(|(axis, _)| *axis)) {
            Runs::Changed
        } else {
            Runs::Unchanged
        };
        let key = (layers.clone().map(|layer| layer.text).collect(), runs);
        self.cells
            .get_or_load(key, || self.reload(self.layers_with(layers), runs))
    }

    /// Adds the files that the values of `axes` name to the [inputs](Scenario::inputs). So all cells share one
    /// reading of each file, and a stored plan has them all. A mistake is left for [`Scenario::at`] to report.
    pub fn read_varied_inputs(&mut self, axes: &[Axis]) {
        for (position, axis) in axes.iter().enumerate() {
            for (index, value) in axis.values().iter().enumerate() {
                // The key `file` is either varied itself, or is in a table that is the value.
                if !axis.key().contains("file") && !value.text().contains("file") {
                    continue;
                }

                // A value may be valid only together with the other varied keys.
                let mut point = axes.iter().map(|axis| (axis, 0)).collect_vec();
                point[position] = (axis, index);
                if let Ok(cell) = self.at(&point) {
                    self.input.inputs = cell.input.inputs;
                }
            }
        }
    }

    /// Returns the index of the value of `axis` that the scenario has without a sweep.
    /// Returns `None` unless exactly one value leaves its runs unchanged.
    pub fn own_value(&self, axis: &Axis) -> Option<usize> {
        let unchanged = (0..axis.values().len()).filter(|&index| {
            let cell = self.at(&[(axis, index)]);
            cell.is_ok_and(|cell| self.has_runs_of(&cell))
        });
        unchanged.exactly_one().ok()
    }

    /// Returns the current and the `added` layers, in the order in which they apply.
    pub(crate) fn layers_with(&self, added: impl IntoIterator<Item = Layer>) -> Vec<Layer> {
        let mut layers = self.layers().to_vec();
        layers.extend(added);
        layers.sort_by_key(Layer::kind);
        layers
    }

    /// Adds layers. A built-in scenario keeps its expectations if its runs stay the same.
    ///
    /// # Errors
    /// If the scenario has mistakes with these layers.
    pub fn with_layers(
        &self,
        added: impl IntoIterator<Item = Layer>,
    ) -> Result<Scenario, LoadError> {
        let layers = self.layers_with(added);
        let keeps_runs = |layer: &Layer| layer.key().is_none_or(|key| RUN_KEYS.contains(&key));
        if self.is_demonstration() && !layers.iter().all(keeps_runs) {
            let changed = self.reload(layers.clone(), Runs::Changed)?;
            // An override that repeats a value or a default is no change.
            let unchanged = layers.iter().filter(|layer| keeps_runs(layer)).cloned();
            if !changed.runs_like(unchanged.collect()) {
                return Ok(changed);
            }
        }
        self.reload(layers, Runs::Unchanged)
    }

    /// Replaces all layers. Dropped expectations stay dropped, and active expectations stay active.
    pub(crate) fn with_other_layers(&self, layers: Vec<Layer>) -> Result<Scenario, LoadError> {
        let runs = if self.has_dropped_expectations() {
            Runs::Changed
        } else {
            Runs::Unchanged
        };
        self.reload(layers, runs)
    }
}
