//! The names and the variables of the model, for reports and for stateright's Explorer.
//!
//! The Explorer is a web page on which the user steps through a model. It shows each state as a list of *variables*.
//! A state has only relative offsets and capped ages, so they read like "the leader's log end − 2" and "5 s or more".

use isrlab_checker::trace::{Variable, VariableValue};
use isrlab_checker::{Describe, PropertyInfo, PropertyResults};

use crate::isr::counter::Limit;
use crate::isr::model::{IsrModel, Monitor, MonitoredState};
use crate::isr::setting::{Behaviour, PropertyGroup};
use crate::isr::state::{Follower, State, UNKNOWN};
use crate::isr::step::Action;
use crate::macros::action_kinds_from_variants;
use crate::text::counted;

impl IsrModel {
    /// Formats a distance below the leader's log end offset, in records.
    fn format_below_leo(&self, distance: u8) -> String {
        match distance {
            UNKNOWN => "unknown".to_owned(),
            0 => "the leader's log end".to_owned(),
            _ => format!("the leader's log end − {}", self.setting.records(distance)),
        }
    }

    /// Returns the variables that only some settings have.
    fn optional_variables(&self, state: &State) -> Vec<Variable> {
        let setting = &self.setting;
        let offset = |name: &str, distance| match distance {
            UNKNOWN => Variable::new(name, "not tracked"),
            _ => Variable::new(name, self.format_below_leo(distance)),
        };

        let mut variables = Vec::new();
        if !setting.is_established() {
            variables.push(offset("start of the leader's epoch", state.epoch_start));
        }
        if setting.focus == PropertyGroup::RecordAge {
            variables.push(offset("end of the timed record", state.mark));
        } else if setting.focus == PropertyGroup::Safety && !setting.is_established() {
            variables.push(offset("end of the previous leader's commits", state.mark));
        }
        if self.has_kind("resize") {
            variables.push(Variable::new(
                "other followers in the ISR",
                state.hidden_members,
            ));
        }
        variables
    }

    /// Formats an age that saturates at `cap` ticks.
    fn format_age(&self, ticks: u8, cap: u8) -> String {
        let suffix = if ticks < cap { "" } else { " or more" };
        self.setting.time(ticks) + suffix
    }

    /// Returns the variables of the follower with the id `broker`.
    fn follower_variables(&self, broker: u8, follower: &Follower) -> Vec<Variable> {
        let variable =
            |name: &str, value: String| Variable::new(format!("broker {broker}: {name}"), value);
        let offset = |name: &str, distance: u8| variable(name, self.format_below_leo(distance));
        let mut variables = vec![
            offset("log end", follower.actual_leo),
            offset("last fetch offset", follower.known_leo),
            offset(
                "where the leader's log ended at its last fetch",
                follower.leader_leo_at_fetch,
            ),
        ];

        let kept = self.setting.abstraction();
        let mut fetch_cap = self.setting.fetch_cap(follower.diligent);
        if follower.diligent {
            // The age of a diligent follower's fetch is always exact, so it never gets "or more".
            fetch_cap += 1;
        }

        let mut add_age = |name: &str, ticks: u8, cap: u8| {
            let is_tracked = cap > 0;
            if is_tracked {
                variables.push(variable(name, self.format_age(ticks, cap)));
            }
        };
        add_age(
            "time since it counted as caught up",
            follower.caught_up_age,
            kept.caught_up_cap,
        );
        add_age("time since its last fetch", follower.fetch_age, fetch_cap);
        add_age(
            "time since it joined or left the ISR",
            follower.isr_change_age,
            kept.isr_change_cap,
        );
        add_age("timer", follower.timer_age, kept.timer_cap);

        variables.push(variable("keeps up", follower.diligent.to_string()));
        variables
    }

    /// Returns a variable for each property: whether it holds, and how close its counter is to the limit.
    fn property_variables(&self, monitored: &MonitoredState) -> Vec<Variable> {
        let setting = &self.setting;
        let results = self.results(monitored);

        let mut variables = Vec::new();
        for (index, &Monitor { counter, max, .. }) in self.monitors.iter().enumerate() {
            let mut status = if results.is_violated(index) {
                "violated".to_owned()
            } else {
                "holds in this state".to_owned()
            };

            let value = monitored.values[index];
            if counter.limit == Limit::Shortest {
                status += &format!(" (at least {})", setting.time(max));
            } else if counter.is_duration(setting) {
                status += &format!(
                    " ({} so far, of at most {})",
                    setting.time(value),
                    setting.time(max)
                );
            } else if counter.limit == Limit::FiniteRemovals {
                status += &format!(" ({} so far, of at most {max})", counted(value, "removal"));
            }

            let name = format!("property {}", counter.name_in(setting));
            variables.push(Variable::new(name, status));
        }
        variables
    }
}

impl Describe for IsrModel {
    fn evaluate(&self, state: &MonitoredState) -> PropertyResults {
        self.results(state)
    }

    fn property_info(&self) -> Vec<PropertyInfo> {
        let has_exact = self.monitors.iter().any(|monitor| monitor.exact.is_some());
        let infos = self.monitors.iter().map(|monitor| monitor.counter.info);
        infos.chain(has_exact.then_some(Self::EXACT)).collect()
    }

    action_kinds_from_variants!();

    fn has_kind(&self, kind: &str) -> bool {
        let setting = &self.setting;
        match kind {
            "return" => setting.may_recover(),
            "slow-fetch" => (0..setting.followers.into())
                .any(|index| setting.behaviour_of(index) != Behaviour::Diligent),
            "restart" => setting.restarts,
            "timed-append" => setting.focus == PropertyGroup::RecordAge,
            "commit" => setting.has_hidden_followers(),
            "resize" => setting.has_hidden_followers() && setting.counts_replicas(),
            _ => true,
        }
    }

    fn title(&self) -> String {
        format!("isr {}", self.setting)
    }

    fn action_label(&self, _: &MonitoredState, action: &Action) -> String {
        action.label(&self.setting)
    }

    fn variables(&self, monitored: &MonitoredState) -> Vec<Variable> {
        let setting = &self.setting;
        let state = &monitored.state;
        // Broker 1, the leader, has the lowest bit. Its followers are brokers 2 and 3.
        let members = (1..=3u8).filter(|broker| state.isr >> (broker - 1) & 1 == 1);
        let until_check = if state.check_due {
            0
        } else {
            setting.period - state.phase
        };

        let mut variables = vec![
            Variable::new(
                "high watermark",
                self.format_below_leo(state.high_watermark),
            ),
            Variable::new("ISR", VariableValue::set(members)),
            Variable::new(
                "time until the leader looks for slow followers",
                setting.time(until_check),
            ),
        ];
        variables.extend(self.optional_variables(state));
        for (broker, follower) in (2..).zip(&state.followers[..setting.followers.into()]) {
            variables.extend(self.follower_variables(broker, follower));
        }
        variables.extend(self.property_variables(monitored));
        variables
    }
}
