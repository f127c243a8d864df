//! Gives each node a network card of its own, and uses `tc` to limit it or to drop packets.
//!
//! Each broker and the controller have a network namespace. The clients and Kafka's tools share another one. Virtual
//! cables connect them to a bridge in one more namespace, the *switch*. All belong to one new user namespace, so this
//! needs Linux, but no privileges.
//!
//! The cable of node 1 is the device `card` in the node's namespace, and the device `to1` in the switch.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Read;
use std::net::Ipv4Addr;
use std::process::{Child, Command, Stdio};

use crate::{Error, Result};

/// Stands for the machine of the clients, where the id of a node is expected.
pub(crate) const CLIENTS: i32 = -1;
/// The nodes get the addresses that follow this one.
const NETWORK: Ipv4Addr = Ipv4Addr::new(10, 0, 0, 0);
/// The rate of a card without a limit, in bytes per second.
const UNLIMITED: u64 = 5_000_000_000;
/// A card sends at most 32 kB at full speed, and drops packets that would wait longer than 50 ms.
const TOKEN_BUCKET: &str = "burst 32kb latency 50ms";

/// A network namespace. It ends with the last process in it.
struct Namespace {
    /// The process that keeps the namespace alive. It waits for the end of its standard input, so it cannot outlive us.
    holder: Child,
}

impl Namespace {
    /// `unshare` is a command that creates the namespace, and runs its further arguments there.
    fn new(unshare: &mut Command) -> Result<Namespace> {
        unshare.args(["sh", "-c", "echo && exec cat"]);
        let pipes = unshare.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut holder = pipes.stderr(Stdio::piped()).spawn().map_err(unavailable)?;

        // The holder prints an empty line when it runs inside the new namespace.
        let stdout = holder.stdout.as_mut().expect("stdout is piped");
        if stdout.read_exact(&mut [0]).is_ok() {
            return Ok(Namespace { holder });
        }
        let output = holder.wait_with_output().map_err(unavailable)?;
        Err(unavailable(String::from_utf8_lossy(&output.stderr)))
    }

    /// Returns a command that runs its further arguments in this namespace.
    fn command(&self) -> Command {
        let mut nsenter = Command::new("nsenter");
        nsenter.args(["--user", "--net", "--preserve-credentials", "--target"]);
        nsenter.arg(self.holder.id().to_string());
        nsenter
    }

    /// Runs a shell script in this namespace. The first failed command ends it.
    fn run(&self, script: &str) -> Result<()> {
        let script = format!("PATH=$PATH:/usr/sbin:/sbin\n{script}");
        let output = self.command().args(["sh", "-ec", &script]).output();
        match output.map_err(unavailable)? {
            output if output.status.success() => Ok(()),
            output => Err(unavailable(String::from_utf8_lossy(&output.stderr))),
        }
    }
}

impl Drop for Namespace {
    fn drop(&mut self) {
        // This closes its standard input first.
        let _ = self.holder.wait();
    }
}

fn unavailable(reason: impl ToString) -> Error {
    Error::Invalid(format!(
        "failed to set up network namespaces ({}); limited cards and dropped packets need Linux with veth, bridge, tbf, \
         u32 and mirred, the programs unshare, nsenter, ip and tc, and root or unprivileged user namespaces \
         (try `unshare -rn true`); a partition needs none of these with --set partition.packets=held",
        reason.to_string().trim()
    ))
}

/// The connection of one node to the switch.
struct Card {
    namespace: Namespace,
    address: Ipv4Addr,
    /// The current inbound and outbound limit, in bytes per second.
    limits: [Option<u64>; 2],
}

/// The network of a cluster with limited cards or dropped packets.
pub(crate) struct Cards {
    switch: Namespace,
    /// The card of each node, by its id.
    cards: BTreeMap<i32, Card>,
    /// The sender and the receiver of the packets that the switch drops now.
    dropped: BTreeSet<(i32, i32)>,
}

impl Cards {
    /// Connects the nodes and the clients. Their cards have no limit yet.
    pub(crate) fn new(nodes: impl Iterator<Item = i32>) -> Result<Cards> {
        let switch = Namespace::new(Command::new("unshare").args(["--map-root-user", "--net"]))?;
        switch.run(
            "ip link set lo up
             ip link add name switch up type bridge",
        )?;

        let mut cards = BTreeMap::new();
        for (number, id) in (1..).zip(nodes.chain([CLIENTS])) {
            let namespace = Namespace::new(switch.command().args(["unshare", "--net"]))?;
            let address = Ipv4Addr::from_bits(NETWORK.to_bits() + number);
            switch.run(&format!(
                "ip link add name to{id} up master switch type veth peer name card netns {}",
                namespace.holder.id()
            ))?;
            namespace.run(&format!(
                "ip link set lo up
                 ip link set card up
                 ip address add {address}/8 dev card"
            ))?;

            let card = Card {
                namespace,
                address,
                limits: [None; 2],
            };
            cards.insert(id, card);
        }

        Ok(Cards {
            switch,
            cards,
            dropped: BTreeSet::new(),
        })
    }

    /// Returns the card of a node. The worker of a mirror has none, and uses that of the clients.
    fn card(&self, id: i32) -> &Card {
        self.cards.get(&id).unwrap_or(&self.cards[&CLIENTS])
    }

    /// Returns the address of a node.
    pub(crate) fn address(&self, id: i32) -> Ipv4Addr {
        self.card(id).address
    }

    /// Returns a command that runs the program and the arguments of `command` on the machine of a node.
    pub(crate) fn enter(&self, id: i32, command: &Command) -> Command {
        let mut nsenter = self.card(id).namespace.command();
        nsenter.arg(command.get_program()).args(command.get_args());
        nsenter
    }

    /// Drops the IP packets of exactly these pairs of a sender and a receiver from now on.
    ///
    /// The switch drops them, because an error on the sender's machine would change TCP's timers. ARP still passes,
    /// so no host becomes "unreachable".
    pub(crate) fn drop_packets(&mut self, pairs: BTreeSet<(i32, i32)>) -> Result<()> {
        if pairs == self.dropped {
            return Ok(());
        }

        let commands = pairs.symmetric_difference(&self.dropped).map(|pair| {
            let &(sender, receiver) = pair;
            let address = self.address(receiver);
            // The last byte of the receiver's address identifies the filter, so that it can be deleted later.
            let filter = format!("dev to{sender} ingress pref {}", address.octets()[3]);
            if !pairs.contains(pair) {
                return format!("filter delete {filter}\n");
            }
            // Not every kernel has the action `drop`. The loopback device discards frames for other hosts.
            format!(
                "qdisc replace dev to{sender} ingress
                 filter add {filter} protocol ip u32 match ip dst {address} action mirred egress redirect dev lo\n"
            )
        });

        let script = format!(
            "echo '{}' | tc -batch -",
            commands.into_iter().collect::<String>()
        );
        self.dropped = pairs;
        self.switch.run(&script)
    }

    /// Sets what a broker's card receives and sends, in bytes per second. Does nothing if it has these limits.
    pub(crate) fn limit(&mut self, id: i32, limits: [Option<u64>; 2]) -> Result<()> {
        let card = self.cards.get_mut(&id).expect("each broker has a card");
        if card.limits == limits {
            return Ok(());
        }
        card.limits = limits;

        // `tc` limits what a device sends, so the inbound limit is on the switch's end of the cable.
        let shape = |device: &str, limit: Option<u64>| {
            let bits = 8 * limit.unwrap_or(UNLIMITED).min(UNLIMITED);
            format!("tc qdisc replace dev {device} root tbf rate {bits}bit {TOKEN_BUCKET}")
        };
        let [inbound, outbound] = limits;
        self.switch.run(&shape(&format!("to{id}"), inbound))?;
        card.namespace.run(&shape("card", outbound))
    }
}

#[cfg(test)]
#[cfg(unix)]
mod tests {
    use super::*;

    #[test]
    fn a_refused_namespace_is_explained() {
        let mut refusal = Command::new("sh");
        refusal.args(["-c", "echo Operation not permitted >&2"]);
        let error = Namespace::new(&mut refusal).err().unwrap().to_string();
        assert!(error.contains("(Operation not permitted)"), "{error}");
        assert!(error.contains("user namespaces"), "{error}");
    }
}
