//! stateright's Explorer with labels and states that a person can read.

use std::collections::HashMap;
use std::fmt;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::sync::{Arc, Mutex, PoisonError};

use stateright::{Expectation, Model, Property};

use super::{Describe, Indexed, gate};

/// A model whose states are numbers. With it stateright's server is compiled only once.
trait Numbered: Send + Sync {
    fn starts(&self) -> Vec<usize>;
    /// Returns the label and the next state of each enabled action.
    fn steps(&self, state: usize) -> Vec<(String, usize)>;
    fn text(&self, state: usize) -> String;
    fn properties(&self) -> Vec<(Expectation, &'static str)>;
    fn condition(&self, index: usize, state: usize) -> bool;
}

/// A model, and the states that were shown. Their numbers are their fingerprints in this process.
struct Shown<M: Describe> {
    model: M,
    properties: Vec<Property<M>>,
    states: Mutex<HashMap<usize, M::State>>,
}

impl<M: Describe> Shown<M> {
    fn number(&self, state: M::State) -> usize {
        let number = BuildHasherDefault::<DefaultHasher>::default().hash_one(&state) as usize;
        self.states.lock().unwrap_or_else(PoisonError::into_inner).insert(number, state);
        number
    }

    fn state(&self, number: usize) -> M::State {
        self.states.lock().unwrap_or_else(PoisonError::into_inner)[&number].clone()
    }
}

impl<M: Describe> Numbered for Shown<M> {
    fn starts(&self) -> Vec<usize> {
        self.model.init_states().into_iter().map(|state| self.number(state)).collect()
    }

    fn steps(&self, state: usize) -> Vec<(String, usize)> {
        let state = self.state(state);
        let steps =
            self.model.next_steps(&state).into_iter().filter(|(_, next)| self.model.within_boundary(next));
        steps.map(|(action, next)| (self.model.action_label(&state, &action), self.number(next))).collect()
    }

    fn text(&self, state: usize) -> String {
        let variables = self.model.variables(&self.state(state));
        let lines = variables.iter().map(|variable| format!("{} = {}", variable.name, variable.value));
        lines.collect::<Vec<_>>().join("\n")
    }

    fn properties(&self) -> Vec<(Expectation, &'static str)> {
        self.properties.iter().map(|property| (property.expectation.clone(), property.name)).collect()
    }

    fn condition(&self, index: usize, state: usize) -> bool {
        (self.properties[index].condition)(&self.model, &self.state(state))
    }
}

/// A state or an action that carries its own description: the Explorer prints them without asking the
/// model.
#[derive(Clone, PartialEq, Hash)]
struct Readable {
    text: String,
    /// The state, or the one that the action leads to.
    state: usize,
}

impl fmt::Debug for Readable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

struct Explored(Arc<dyn Numbered>);

impl Explored {
    fn describe(&self, state: usize) -> Readable {
        Readable { text: self.0.text(state), state }
    }
}

impl Indexed for Explored {
    fn condition(&self, index: usize, state: &Readable) -> bool {
        self.0.condition(index, state.state)
    }
}

impl Model for Explored {
    type State = Readable;
    type Action = Readable;

    fn init_states(&self) -> Vec<Readable> {
        self.0.starts().into_iter().map(|state| self.describe(state)).collect()
    }

    fn actions(&self, state: &Readable, actions: &mut Vec<Readable>) {
        let steps = self.0.steps(state.state).into_iter();
        actions.extend(steps.map(|(text, state)| Readable { text, state }));
    }

    fn next_state(&self, _: &Readable, action: Readable) -> Option<Readable> {
        Some(self.describe(action.state))
    }

    fn properties(&self) -> Vec<Property<Self>> {
        let property = |(index, (expectation, name))| Property {
            expectation,
            name,
            condition: Self::condition_at(index),
        };
        self.0.properties().into_iter().enumerate().map(property).collect()
    }
}

#[derive(Debug)]
pub struct ExploreError {
    pub address: SocketAddr,
    pub source: std::io::Error,
}

impl fmt::Display for ExploreError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { address, source } = self;
        write!(f, "cannot listen on {address}: {source}; give a free port with --port, 1 to 65535")
    }
}

impl std::error::Error for ExploreError {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        Some(&self.source)
    }
}

/// Serves stateright's Explorer for `model` on the loopback address and `port`, for ever.
/// `ready` is called with the address just before.
pub fn explore<M: Describe>(
    model: M,
    port: u16,
    ready: &mut dyn FnMut(SocketAddr),
) -> Result<(), ExploreError> {
    serve(
        Explored(Arc::new(Shown { properties: model.properties(), model, states: Mutex::default() })),
        port,
        ready,
    )
}

fn serve(model: Explored, port: u16, ready: &mut dyn FnMut(SocketAddr)) -> Result<(), ExploreError> {
    let listen = |port| {
        let wanted = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        let bound = TcpListener::bind(wanted).and_then(|listener| Ok((listener.local_addr()?, listener)));
        bound.map_err(|source| ExploreError { address: wanted, source })
    };
    let (address, listener) = listen(port)?;
    // stateright opens its port itself: this one is free.
    let (server, _) = listen(0)?;
    std::thread::spawn(move || gate::guard(&listener, server));
    ready(address);
    model.checker().serve(server);
    Ok(())
}
