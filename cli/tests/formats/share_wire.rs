//! The `DescribeShareGroupOffsets` response, byte for byte: against hand-worked examples, and in
//! version 0 against the `kafka-protocol` crate, whose release 0.18 has no version 1.

use isrlab_protocol::share::ShareOffset;
use isrlab_protocol::share::wire::{
    DescribeShareGroupOffsets, DescribedGroup, DescribedPartition, DescribedTopic, WireError,
};
use kafka_protocol::messages::describe_share_group_offsets_response::*;
use kafka_protocol::messages::{GroupId, TopicName};
use kafka_protocol::protocol::Encodable;

const ID: [u8; 16] = [
    0xa0, 0xa1, 0xa2, 0xa3, 0xa4, 0xa5, 0xa6, 0xa7, 0xa8, 0xa9, 0xaa, 0xab, 0xac, 0xad, 0xae, 0xaf,
];

/// One group with one partition that has a lag of 65 and one whose summary failed.
fn response() -> DescribeShareGroupOffsets {
    let good = ShareOffset {
        start_offset: 40,
        leader_epoch: 7,
        lag: 65,
        error_code: 0,
    };
    let failed = ShareOffset {
        start_offset: -1,
        leader_epoch: 0,
        lag: -1,
        error_code: 15,
    };
    let partitions = vec![
        DescribedPartition {
            index: 0,
            offset: good,
            error_message: None,
        },
        DescribedPartition {
            index: 1,
            offset: failed,
            error_message: Some("no".to_owned()),
        },
    ];
    let topic = DescribedTopic {
        name: "t".to_owned(),
        id: ID,
        partitions,
    };
    let group = DescribedGroup {
        id: "g1".to_owned(),
        topics: vec![topic],
        error_code: 0,
        error_message: None,
    };
    DescribeShareGroupOffsets {
        throttle_time_ms: 3,
        groups: vec![group],
    }
}

/// The example, derived without a script from the message's definition.
fn bytes(lags: [&[u8]; 2]) -> Vec<u8> {
    let mut out = vec![0, 0, 0, 3]; // ThrottleTimeMs
    out.extend([2]); // one group
    out.extend([3, b'g', b'1']); // GroupId
    out.extend([2]); // one topic
    out.extend([2, b't']); // TopicName
    out.extend(ID); // TopicId
    out.extend([3]); // two partitions
    out.extend([0, 0, 0, 0]); // PartitionIndex
    out.extend([0, 0, 0, 0, 0, 0, 0, 40]); // StartOffset
    out.extend([0, 0, 0, 7]); // LeaderEpoch
    out.extend(lags[0]); // Lag, version 1
    out.extend([0, 0]); // ErrorCode
    out.extend([0]); // ErrorMessage: null
    out.extend([0]); // tagged fields of the partition
    out.extend([0, 0, 0, 1]);
    out.extend([0xff; 8]);
    out.extend([0, 0, 0, 0]);
    out.extend(lags[1]);
    out.extend([0, 15]);
    out.extend([3, b'n', b'o']);
    out.extend([0]);
    out.extend([0]); // tagged fields of the topic
    out.extend([0, 0]); // ErrorCode of the group
    out.extend([0]); // ErrorMessage: null
    out.extend([0]); // tagged fields of the group
    out.extend([0]); // tagged fields of the response
    out
}

#[test]
fn version_1_carries_the_lag() {
    let expected = bytes([&[0, 0, 0, 0, 0, 0, 0, 65], &[0xff; 8]]);
    assert_eq!(response().encode(1), Ok(expected.clone()));
    assert_eq!(
        DescribeShareGroupOffsets::decode(&expected, 1),
        Ok(response())
    );
}

#[test]
fn version_0_has_no_lag_and_decodes_as_minus_one() {
    let expected = bytes([&[], &[]]);
    assert_eq!(response().encode(0), Ok(expected.clone()));
    let mut without = response();
    without.groups[0].topics[0].partitions[0].offset.lag = -1;
    assert_eq!(DescribeShareGroupOffsets::decode(&expected, 0), Ok(without));
}

#[test]
fn version_0_is_what_the_kafka_protocol_crate_writes() {
    let good = DescribeShareGroupOffsetsResponsePartition::default()
        .with_start_offset(40)
        .with_leader_epoch(7);
    let failed = DescribeShareGroupOffsetsResponsePartition::default()
        .with_partition_index(1)
        .with_start_offset(-1)
        .with_error_code(15)
        .with_error_message(Some("no".into()));
    let topic = DescribeShareGroupOffsetsResponseTopic::default()
        .with_topic_name(TopicName("t".into()))
        .with_topic_id(ID.to_vec().try_into().unwrap())
        .with_partitions(vec![good, failed]);
    let group = DescribeShareGroupOffsetsResponseGroup::default()
        .with_group_id(GroupId("g1".into()))
        .with_topics(vec![topic]);
    let theirs = DescribeShareGroupOffsetsResponse::default()
        .with_throttle_time_ms(3)
        .with_groups(vec![group]);
    let mut expected = Vec::new();
    theirs.encode(&mut expected, 0).unwrap();
    assert_eq!(response().encode(0), Ok(expected));
    assert!(
        theirs.encode(&mut Vec::new(), 1).is_err(),
        "the crate has learnt version 1: use it"
    );
}

#[test]
fn malformed_responses_are_rejected() {
    let whole = response().encode(1).unwrap();
    for length in 0..whole.len() {
        assert!(
            DescribeShareGroupOffsets::decode(&whole[..length], 1).is_err(),
            "{length} bytes"
        );
    }
    let longer = [whole.as_slice(), &[0]].concat();
    assert_eq!(
        DescribeShareGroupOffsets::decode(&longer, 1),
        Err(WireError::TooLong)
    );
    assert_eq!(response().encode(2), Err(WireError::UnknownVersion(2)));
    assert!(WireError::UnknownVersion(2).to_string().contains("0 and 1"));
}

#[test]
fn a_length_is_encoded_as_a_varint_of_length_plus_one() {
    for (length, varint) in [(126, &[0x7f][..]), (127, &[0x80, 1]), (299, &[0xac, 2])] {
        let mut response = response();
        response.groups[0].id = "g".repeat(length);
        let bytes = response.encode(1).unwrap();
        assert!(bytes[5..].starts_with(varint), "{length}");
        assert_eq!(DescribeShareGroupOffsets::decode(&bytes, 1), Ok(response));
    }
}
