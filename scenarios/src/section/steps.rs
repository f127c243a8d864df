//! The scripts of mirrors and share groups.

use isrlab_sim::cluster::spec::{MirrorStep, ShareStep};
use isrlab_sim::engine::SimTime;

use super::Context;
use crate::fields::Fields;
use crate::key::{DURATION, Kind, count, variants};

const OFFSET: Kind = count(0, i64::MAX / 2);

variants! { MIRROR_STEP for MirrorStep, "[[mirror.step]]",
    "One step of a mirror that follows a script; `isrlab check mirror-lag --save FILE` writes such scripts. A step that \
     is not possible at its time is skipped (`lag_script_steps_skipped`).";
    "at": DURATION, required, "Time of the step; later than the previous one.";
    kind "poll-answered", "The source answers a poll; the response contains its end offset." => MirrorStep::PollServed {}
    kind "poll-returns", "The response to the poll reaches the task." => MirrorStep::PollReturns {}
    kind "callback", "A record has been written to the target, and the producer's callback runs." => MirrorStep::Callback {
        "offset": OFFSET, required, "Offset of the record in the source; the record is in flight." => 0;
    }
    kind "flush", "The offsets of the task are flushed." => MirrorStep::Flush {}
    kind "restart", "The task restarts; records and responses in flight are lost." => MirrorStep::Restart {
        let written = |_| Some(false);
    }
    kind "restart-written", "The task restarts; records in flight still reach the target." => MirrorStep::Restart {
        let written = |_| Some(true);
    }
    kind "sample-answered", "The source answers a request for its end offset." => MirrorStep::SampleServed {}
    kind "sample-returns", "The response with the end offset reaches the rule `end-offsets`." => MirrorStep::SampleReturns {}
    kind "source-recreated", "The source topic is deleted and created again; its offsets start at 0." => MirrorStep::Recreate {}
}

variants! { SHARE_STEP for ShareStep, "[[share-group.step]]",
    "One step of a share group that follows a script; `isrlab check share-lag --save FILE` writes such scripts. A step \
     that is not possible at its time is skipped (`lag_script_steps_skipped`).";
    "at": DURATION, required, "Time of the step; later than the previous one.";
    kind "acquire", "The member acquires a record." => ShareStep::Acquire {
        "offset": OFFSET, required, "Offset of the record; it must be the next one to be delivered." => 0;
    }
    kind "accept", "The member accepts a record, and the leader sends a write." => ShareStep::Accept {
        "offset": OFFSET, required, "Offset of a record that the member holds." => 0;
    }
    kind "release", "The member releases a record, and the leader sends a write." => ShareStep::Release {
        "offset": OFFSET, required, "Offset of a record that the member holds." => 0;
    }
    kind "reject", "The member rejects a record, and the leader sends a write." => ShareStep::Reject {
        "offset": OFFSET, required, "Offset of a record that the member holds." => 0;
    }
    kind "lock-expires", "The member's lock on a record expires, and the leader sends a write." => ShareStep::LockExpires {
        "offset": OFFSET, required, "Offset of a record that the member holds." => 0;
    }
    kind "write-arrives", "The oldest write in flight reaches the share coordinator, and the response reaches the leader."
        => ShareStep::WriteArrives {}
    kind "write-lost", "The oldest write in flight is lost, and the leader gives up on it." => ShareStep::WriteLost {}
    kind "write-answer-lost", "The oldest write in flight is applied, but the leader gives up on it." => ShareStep::ResponseLost {}
    kind "fail-over", "The share-partition leader fails, and another broker takes over." => ShareStep::FailOver {}
    kind "log-start-moves", "The log start offset moves." => ShareStep::MoveLogStart {
        "offset": OFFSET, required, "The new log start offset; at most the end offset." => 0;
    }
    kind "alter", "The offset of the group is altered; the leader only notices when it reads the state again."
        => ShareStep::Alter {
        "offset": OFFSET, required, "The new offset." => 0;
    }
    kind "read-again", "The leader reads the persisted state again." => ShareStep::ReadAgain {}
    kind "first-reading", "The group coordinator makes the first of its two reads." => ShareStep::ReadFirst {}
    kind "answer", "The group coordinator makes the second read and answers." => ShareStep::ReadSecond {}
}

/// Whether the steps of a script are in rising order; if not, that is reported.
pub(super) fn are_rising<S>(script: &[(SimTime, S)], fields: &Fields, context: &mut Context<'_>) -> bool {
    match script.windows(2).find(|pair| pair[0].0 >= pair[1].0) {
        Some(pair) => {
            let message =
                format!("has a step at {} that is not after the previous one", pair[1].0 - SimTime::ZERO);
            context.refuse::<()>(fields, "step", message, "steps in rising order of their times").is_some()
        }
        None => true,
    }
}
