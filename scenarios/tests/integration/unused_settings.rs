//! An override of a default takes effect, or is reported as unused.

use isrlab_scenarios::Scenario;

use crate::cases::{load, set};

#[test]
fn a_default_link_beats_the_named_links_of_the_library() {
    for (name, pair) in [
        ("kafka-4485-stall", "latency=7ms"),
        ("kafka-7164", "latency=7ms"),
        ("kafka-7164", "response.latency=7ms"),
    ] {
        let default = set(
            &Scenario::from_library(name).unwrap(),
            &format!("link.follower.{pair}"),
        );
        let both = set(&default, &format!("link.far.{pair}"));
        let profile = &default.profiles()[0];
        assert_eq!(default.cluster_spec(profile), both.cluster_spec(profile));
        assert_eq!(default.unused_settings(&[]), []);
    }
}

#[test]
fn a_default_that_a_link_or_broker_of_the_user_hides_is_unused() {
    let own = load(
        "gate",
        "[link.far]\nclient.broker = 2\nlatency = '9ms'\n[[broker]]\nid = 2\nnetwork.inbound = '1GB'",
    );
    for (pairs, count) in [
        ("link.follower.latency=1ms", 1),
        ("link.follower.request.latency=1ms", 1),
        ("link.follower.latency=1ms link.far.latency=2ms", 0),
        ("link.producer.latency=1ms", 0),
        ("machine.network.bandwidth=2GB", 1),
        ("machine.network.outbound=2GB", 0),
    ] {
        assert_eq!(
            set(&own, pairs).unused_settings(&[]).len(),
            count,
            "{pairs}"
        );
    }
}

#[test]
fn a_default_latency_applies_to_a_mirror_or_is_unused() {
    let library = Scenario::from_library("kafka-14112").unwrap();
    let own = Scenario::parse(&format!("# Mine.\n{}", library.source_text()), "own").unwrap();
    for (scenario, pair, keeps_latency, unused) in [
        (&library, "latency=7ms", false, 0),
        (&library, "request.latency=7ms", true, 1),
        (&own, "latency=7ms", true, 1),
        (&own, "bandwidth=1GB", true, 0),
    ] {
        let scenario = set(scenario, &format!("link.producer.{pair}"));
        let latency = scenario.file().mirrors[0].target_latency;
        assert_eq!(latency.is_some(), keeps_latency, "{pair}");
        assert_eq!(scenario.unused_settings(&[]).len(), unused, "{pair}");
    }
}
