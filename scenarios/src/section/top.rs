//! The keys outside any table.

use super::{
    BROKER, BROKERS_MAX, CONSUMER, EXPECT, FAULT, LINKS, MIRROR, PRODUCER, SETTINGS, SHARE_GROUP, SWEEP,
    TOPIC,
};
use crate::key::{DURATION, Kind, count, table};
use isrlab_sim::protocol::profile::Defect;

table! { TOP, "the top level", "What the scenario shows, how long it runs, and which versions it compares.";
    "title": Kind::Text, required, "One line that says what the scenario shows.";
    "summary": Kind::Text, ("nothing"),
        "A few lines that explain the results. With it, `isrlab replay` prints a short report: these lines, the table of \
         results and the files. It prints the full report if a check does not pass or a setting is changed.";
    "about": Kind::Text, ("nothing"), "The background, in several lines, for a reader who does not know Kafka's code.";
    "duration": DURATION, required, "Length of the run in virtual time. Events at exactly this time still count.";
    "seed": count(0, i64::MAX), 1, "Seed of all random draws.";
    "compare": Kind::OneOrList(&Kind::Profile), ("\"pre-4485\", \"post-4485\" and \"equal-leo\"; the newest version if a fault stops a broker or the controller"),
        "The profiles and ISR rules to run the scenario under, in this order. A profile such as `kafka-2.5` has the \
         rules and the defaults of a Kafka version. An ISR rule such as `post-4485` runs with the defaults of Kafka \
         0.11.";
    "expectations.scope": Kind::Choice(&["every-run", "as-written"]), "every-run",
        "The runs that an `[[expect]]` table applies to if it has no `under` or no `cells`. `every-run`: every profile \
         and every cell of a sweep, also with `--profile` and `--set`. `as-written`: only the profiles in this file's \
         `compare`, and only while the cluster is the same as in this file; another `seed`, `sample.every` or `duration` \
         is not a change. An expectation that applies to no run is listed as skipped.";
    "defects": Kind::OneOrList(&Kind::Choice(&Defect::NAMES)), ("those of each compared version"),
        "Known defects of Kafka to add to every compared profile; [versions.md](versions.md) describes them.";
    "fixed": Kind::OneOrList(&Kind::Choice(&Defect::NAMES)), ("none"),
        "Known defects to remove from every compared profile.";
    "sample.every": DURATION, ("a thousandth of the duration, rounded up to 1, 2 or 5 times a power of ten"),
        "How often the state is recorded. With more than 30 partitions and no `when` in an expectation, the default is longer: \
         about 30,000 samples of all partitions together.";
    "brokers": count(1, BROKERS_MAX), ("the `[[broker]]` tables"),
        "Number of brokers. Their ids are 1, 2, …; a `[[broker]]` table changes one of them.";
    "settings": Kind::Table(&SETTINGS), ("the defaults of each compared profile"),
        "Broker settings, the same on all brokers.";
    "broker": Kind::Tables(&BROKER), ("set by `brokers`"), "One table for each broker.";
    "topic": Kind::Tables(&TOPIC), required, "One table for each topic; at least one.";
    "producer": Kind::Tables(&PRODUCER), ("no producer"), "One table for each producer.";
    "consumer": Kind::Tables(&CONSUMER), ("no consumer"), "One table for each consumer.";
    "link": Kind::Table(&LINKS), ("the defaults of `[link.follower]` and `[link.producer]`"), "The network.";
    "fault": Kind::Tables(&FAULT), ("no fault"), "One table for each failure or admin action.";
    "mirror": Kind::Tables(&MIRROR), ("no mirror"), "One table for each source task of MirrorMaker 2.";
    "share-group": Kind::Tables(&SHARE_GROUP), ("no share group"), "One table for each share group.";
    "expect": Kind::Tables(&EXPECT), ("no expectation"), "One table for each thing that must hold.";
    "sweep": Kind::Table(&SWEEP), ("set on the command line"), "What `isrlab sweep` varies.";
}
