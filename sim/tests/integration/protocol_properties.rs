//! Properties of a leader under any sequence of inputs that a cluster could produce.

use isrlab_protocol::{
    Acks, IsrProfile, LeaderSettings, LogOffsets, PartitionLeader, ProduceError, Profile,
    ReplicaSet, TimeMs,
};
use isrlab_protocol::{InvariantState, check_step};
use proptest::prelude::*;

const REPLICAS: usize = 4;
const START: TimeMs = TimeMs(1_000_000);

/// One input of a leader.
#[derive(Clone, Debug)]
enum Input {
    Advance(i64),
    Append(i64, Acks),
    /// The follower in this slot appends its last response and fetches again. The second field
    /// limits the records of the response.
    Fetch(usize, i64),
    Check,
    ReElection,
}

fn input() -> impl Strategy<Value = Input> {
    prop_oneof![
        4 => (0i64..15).prop_map(Input::Advance),
        4 => (1i64..6, prop_oneof![Just(Acks::Leader), Just(Acks::All)])
            .prop_map(|(records, acks)| Input::Append(records, acks)),
        8 => (1usize..REPLICAS, prop_oneof![Just(0i64), 1i64..4, Just(i64::MAX)])
            .prop_map(|(slot, most)| Input::Fetch(slot, most)),
        2 => Just(Input::Check),
        1 => Just(Input::ReElection),
    ]
}

fn profile() -> impl Strategy<Value = Profile> {
    prop::sample::select(Profile::all().collect::<Vec<_>>())
}

struct Partition {
    settings: LeaderSettings<'static>,
    leader: PartitionLeader<REPLICAS>,
    followers: [LogOffsets; REPLICAS],
    responses: [(i64, i64); REPLICAS],
    memory: InvariantState,
    now: TimeMs,
}

impl Partition {
    fn new(profile: &Profile, lag: i64, min_insync_replicas: u32) -> Self {
        let mut settings = LeaderSettings::built_in(profile);
        settings.lag.time_max = TimeMs(lag);
        settings.lag.messages_max = 10;
        settings.min_insync_replicas = min_insync_replicas;
        let mut leader = PartitionLeader::new(REPLICAS, 0, START);
        leader.become_leader(&settings, ReplicaSet::first(REPLICAS), START);
        Partition {
            settings,
            leader,
            followers: Default::default(),
            responses: Default::default(),
            memory: InvariantState::default(),
            now: START,
        }
    }

    fn step(&mut self, input: &Input) {
        let settings = self.settings;
        match *input {
            Input::Advance(time) => self.now += TimeMs(time),
            Input::Append(records, acks) => {
                let before = self.leader.log_end_offset();
                let refused = acks == Acks::All && self.leader.is_under_min_isr(&settings);
                match self.leader.append(&settings, records, acks, self.now) {
                    Ok(_) => assert!(!refused && self.leader.log_end_offset() == before + records),
                    Err(error) => {
                        assert!(refused && error == ProduceError::NotEnoughReplicas);
                        assert_eq!(self.leader.log_end_offset(), before);
                    }
                }
            }
            Input::Fetch(slot, most) => {
                let (records, high_watermark) = std::mem::take(&mut self.responses[slot]);
                if records > 0 {
                    self.followers[slot].append(records, high_watermark);
                }
                let offset = self.followers[slot].log_end_offset;
                let there = self.leader.log_end_offset() - offset;
                self.responses[slot] = (there.min(most), self.leader.high_watermark());
                let was_in = self.leader.isr().contains(slot);
                let effect = self.leader.fetch(&settings, slot, offset, self.now);
                assert_eq!(effect.joined, !was_in && self.leader.isr().contains(slot));
                assert_eq!(self.leader.follower(slot).log_end_offset, offset);
                if effect.joined {
                    assert!(
                        offset >= self.responses[slot].1,
                        "whoever joins has all that is committed"
                    );
                }
            }
            Input::Check => {
                let expected = self.leader.out_of_sync(&settings, self.now);
                let before = self.leader.isr();
                assert_eq!(self.leader.check_isr(&settings, self.now), expected);
                assert_eq!(self.leader.isr(), before.without(expected));
                assert!(
                    self.leader.check_isr(&settings, self.now).is_empty(),
                    "one check is enough"
                );
            }
            Input::ReElection => self
                .leader
                .become_leader(&settings, self.leader.isr(), self.now),
        }
        if let Some(failure) = check_step(&self.leader, &mut self.memory).first_violation() {
            panic!("{input:?}: {failure}: {:?}", self.leader);
        }
        for slot in self.leader.isr().iter().filter(|&slot| slot != 0) {
            let held = self.followers[slot].log_end_offset;
            assert!(
                held >= self.leader.high_watermark(),
                "a member holds all that is committed"
            );
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 128, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn invariants_hold_in_every_version(
        profile in profile(),
        lag in 1i64..40,
        min_isr in 1u32..4,
        inputs in prop::collection::vec(input(), 1..120),
    ) {
        let mut partition = Partition::new(&profile, lag, min_isr);
        for input in &inputs {
            partition.step(input);
        }
    }

    #[test]
    fn all_followers_rejoin_when_the_log_is_idle(
        profile in profile(),
        inputs in prop::collection::vec(input(), 1..80),
    ) {
        // When nothing is appended, two unlimited fetches of each follower make the whole set in
        // sync and everything committed.
        let mut partition = Partition::new(&profile, 10, 1);
        for input in &inputs {
            partition.step(input);
        }
        for _ in 0..3 {
            for slot in 1..REPLICAS {
                partition.step(&Input::Fetch(slot, i64::MAX));
            }
            partition.step(&Input::Advance(1));
        }
        prop_assert_eq!(partition.leader.isr(), ReplicaSet::first(REPLICAS));
        prop_assert_eq!(partition.leader.high_watermark(), partition.leader.log_end_offset());
    }

    #[test]
    fn a_frozen_high_watermark_stands_still_below_min_isr(
        inputs in prop::collection::vec(input(), 1..120),
    ) {
        let profile: Profile = "kafka-3.7".parse().unwrap();
        let mut partition = Partition::new(&profile, 10, 3);
        for input in &inputs {
            let (before, under) = (partition.leader.high_watermark(), partition.leader.is_under_min_isr(&partition.settings));
            partition.step(input);
            if under && partition.leader.is_under_min_isr(&partition.settings) {
                prop_assert_eq!(partition.leader.high_watermark(), before);
            }
        }
    }
}

#[test]
fn only_pre_4485_removes_a_follower_that_is_one_fetch_behind() {
    // Each follower always has the records that the leader had at its previous fetch. After the lag
    // time the old rule removes it, and the new one does not.
    let kept = |isr_profile: IsrProfile| {
        let mut partition = Partition::new(&Profile::of_isr(isr_profile), 10, 1);
        // All start caught up; then each append comes between a fetch and the next.
        for slot in 1..REPLICAS {
            partition.step(&Input::Fetch(slot, i64::MAX));
        }
        for _ in 0..12 {
            partition.step(&Input::Append(1, Acks::Leader));
            for slot in 1..REPLICAS {
                partition.step(&Input::Fetch(slot, i64::MAX));
            }
            partition.step(&Input::Advance(1));
        }
        partition.step(&Input::Check);
        partition.leader.isr().len() == REPLICAS
    };
    let verdicts: Vec<bool> = IsrProfile::ALL.into_iter().map(kept).collect();
    assert_eq!(verdicts, [true, false, true, true, true, true]);
}
