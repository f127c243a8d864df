//! The formulas that compute the lag of a mirror or share group, and their inputs.
//!
//! A *reader* is a mirror or a share group. Its *lag* estimates how many records it still has to process.
//! The *LRO* is a mirror's last replicated offset. For example, if the source ends at offset 10 and the LRO is 6,
//! the records 7, 8 and 9 are left. `end_offset - lro - 1` reports 3, and `end_offset - lro` one too many.
//!
//! [`properties::lag`](crate::properties::lag) defines what a lag should be.

use std::cell::Cell;
use std::sync::Arc;

use crate::Offset;
use crate::expression::Expression;

named_enum! {
    /// A client whose lag a formula computes.
    pub enum ReaderKind: "reader" {
        /// A source connector of MirrorMaker 2.
        Mirror = "mirror",
        /// A share group (KIP-932).
        ShareGroup = "share group",
    }
}

impl ReaderKind {
    /// Defines the inputs of its formulas for reports.
    pub fn about_inputs(self) -> &'static str {
        match self {
            Self::Mirror => {
                "end_offset is the source's high watermark, and lro is the last replicated offset. \
                 Released Kafka offers only the flushed lro, which the mirror saves from time to time."
            }
            Self::ShareGroup => {
                "end_offset is the high watermark. Every record below start_offset is finished, and \
                 delivery_complete_count counts the later finished ones."
            }
        }
    }

    /// Returns the inputs that its formulas can read.
    pub fn inputs(self) -> &'static [LagInput] {
        use LagInput::*;
        match self {
            Self::Mirror => &[EndOffset, Lro],
            Self::ShareGroup => &[
                EndOffset,
                StartOffset,
                DeliveryCompleteCount,
                LogStartOffset,
            ],
        }
    }
}

crate::quantities! {
    /// A name in a formula, and a column of `lag.csv`.
    pub enum LagInput {
        EndOffset, "end_offset", Offset, "The offset after the partition's last committed record.";
        Lro, "lro", Offset, "Mirror: the source offset of the last record that the target has acknowledged.";
        StartOffset, "start_offset", Offset, "Share group: the start offset that the share coordinator has stored. All records below it are finished.";
        DeliveryCompleteCount, "delivery_complete_count", Records, "Share group: the stored number of finished records from the start offset on.";
        LogStartOffset, "log_start_offset", Offset, "Share group: the offset below which the partition's records are deleted. It is read together with the end offset.";
    }
}

/// The values from which one lag was computed. Each is `None` if it is unknown, or belongs to the
/// other kind of reader.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct LagInputs {
    /// See [`LagInput::EndOffset`].
    pub end_offset: Option<Offset>,
    /// See [`LagInput::Lro`].
    pub lro: Option<Offset>,
    /// See [`LagInput::StartOffset`].
    pub start_offset: Option<Offset>,
    /// See [`LagInput::DeliveryCompleteCount`].
    pub delivery_complete_count: Option<i64>,
    /// See [`LagInput::LogStartOffset`].
    pub log_start_offset: Option<Offset>,
}

impl LagInputs {
    /// Returns the value of one input; `None` if it is unknown.
    pub fn get(self, input: LagInput) -> Option<i64> {
        match input {
            LagInput::EndOffset => self.end_offset,
            LagInput::Lro => self.lro,
            LagInput::StartOffset => self.start_offset,
            LagInput::DeliveryCompleteCount => self.delivery_complete_count,
            LagInput::LogStartOffset => self.log_start_offset,
        }
    }
}

named_enum! {
    /// A built-in formula for a mirror's `replication-offset-lag`, in the order of the reports.
    /// A [`LagMeter`](crate::mirror::LagMeter) computes it.
    pub enum MirrorFormula: "formula" {
        /// KAFKA-14112: end offset − LRO, at each poll. The ticket writes it with the opposite sign.
        Proposed14112 = "proposed-14112",
        /// End offset − LRO − 1, because the end offset is exclusive. Unknown if either offset is
        /// unknown, or if they are inconsistent.
        Corrected14112 = "corrected-14112",
        /// The end offset is the offset after the last polled record. An unknown LRO counts as 0.
        /// If the result is negative, the previous lag stays.
        LastPolled = "last-polled",
        /// KIP-971: a timer samples the end offsets, and the LRO expires after its time to live.
        EndOffsets = "end-offsets",
        /// The source's end offset minus the offset that Connect has flushed. It is the only formula
        /// that works on released Kafka. Connect stores the offset of the last record
        /// (`MirrorUtils.wrapOffset`), so the result is 1 when everything is copied and flushed.
        Flushed = "flushed",
    }
}

impl MirrorFormula {
    /// Whether the formula requests the end offset itself. The others take it from the task's polls.
    pub fn is_sampled(self) -> bool {
        matches!(self, Self::EndOffsets | Self::Flushed)
    }
}

named_enum! {
    /// A built-in formula for a share group's lag, in the order of the reports.
    pub enum ShareFormula: "formula" {
        /// End offset − start offset, which a tool could compute before KIP-1226.
        EndMinusStart = "end-minus-start",
        /// End offset − start offset − delivery complete count.
        Kip1226 = "kip-1226",
    }
}

impl ShareFormula {
    /// Returns the lag in records; `None` if an input that it reads is unknown.
    pub fn evaluate(self, inputs: LagInputs) -> Option<i64> {
        let from_start = inputs.end_offset? - inputs.start_offset?;
        match self {
            Self::EndMinusStart => Some(from_start),
            Self::Kip1226 => Some(from_start - inputs.delivery_complete_count?),
        }
    }
}

/// A formula of the user. It gets the inputs of the [recommended](Formula::recommended) formula.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct OwnFormula {
    /// The name in results. It differs from the name of every built-in formula.
    pub name: String,
    /// The expression as the user wrote it, on one line.
    pub text: String,
    /// The parsed expression, whose value is a number of records.
    pub expression: Expression<LagInput>,
}

impl OwnFormula {
    /// Whether this kind of reader has every input that the formula reads.
    pub fn fits(&self, kind: ReaderKind) -> bool {
        self.expression
            .quantities()
            .all(|input| kind.inputs().contains(&input))
    }

    /// Returns the lag in records; `None` if an input that it reads is unknown. Arithmetic saturates.
    pub fn evaluate(&self, inputs: LagInputs) -> Option<i64> {
        // A number has no `&&` or `||`, so its evaluation reads every input.
        let lacks_input = Cell::new(false);
        let lag = self.expression.evaluate(&|input| {
            let value = inputs.get(input);
            lacks_input.set(lacks_input.get() || value.is_none());
            value.unwrap_or_default()
        });
        (!lacks_input.get()).then_some(lag)
    }
}

/// A way to compute a lag. It is serialised as its name.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Formula {
    /// A built-in formula for mirrors.
    Mirror(MirrorFormula),
    /// A built-in formula for share groups.
    Share(ShareFormula),
    /// A user's formula, from `--rule` or a `[[rule]]` table.
    Own(Arc<OwnFormula>),
}

impl Formula {
    /// Returns the built-in formulas of one kind of reader, and then those of `own` that fit it.
    pub fn all(kind: ReaderKind, own: &[Arc<OwnFormula>]) -> Vec<Formula> {
        let mut all = match kind {
            ReaderKind::Mirror => MirrorFormula::ALL.map(Self::Mirror).to_vec(),
            ReaderKind::ShareGroup => ShareFormula::ALL.map(Self::Share).to_vec(),
        };
        let fitting = own.iter().filter(|formula| formula.fits(kind));
        all.extend(fitting.cloned().map(Self::Own));
        all
    }

    /// Returns the built-in formula with this name, if there is one.
    pub fn built_in(name: &str) -> Option<Formula> {
        let mirror = name.parse().map(Self::Mirror);
        mirror.or_else(|_| name.parse().map(Self::Share)).ok()
    }

    /// Returns the built-in formula that keeps every guarantee without faults.
    pub fn recommended(kind: ReaderKind) -> Formula {
        match kind {
            ReaderKind::Mirror => Self::Mirror(MirrorFormula::Corrected14112),
            ReaderKind::ShareGroup => Self::Share(ShareFormula::Kip1226),
        }
    }

    /// Whether it is the [recommended](Self::recommended) formula of its kind of reader.
    #[inline]
    pub fn is_recommended(&self) -> bool {
        *self == Self::recommended(ReaderKind::Mirror)
            || *self == Self::recommended(ReaderKind::ShareGroup)
    }

    /// Whether the user wrote this formula.
    pub fn is_own(&self) -> bool {
        matches!(self, Self::Own(_))
    }

    /// Returns the formula's name in scenarios and reports.
    pub fn name(&self) -> &str {
        match self {
            Self::Mirror(formula) => formula.name(),
            Self::Share(formula) => formula.name(),
            Self::Own(formula) => &formula.name,
        }
    }

    /// Returns its expression. Formulas with the same text differ in how they read their inputs.
    pub fn text(&self) -> &str {
        use MirrorFormula::*;
        match self {
            Self::Mirror(Proposed14112 | LastPolled | Flushed) => "end_offset - lro",
            Self::Mirror(Corrected14112 | EndOffsets) => "end_offset - lro - 1",
            Self::Share(ShareFormula::EndMinusStart) => "end_offset - start_offset",
            Self::Share(ShareFormula::Kip1226) => {
                "end_offset - start_offset - delivery_complete_count"
            }
            Self::Own(formula) => &formula.text,
        }
    }

    /// Says in one sentence where the formula comes from, and how it reads its inputs.
    pub fn about(&self) -> &'static str {
        use MirrorFormula::*;
        match self {
            Self::Mirror(Proposed14112) => "KAFKA-14112 proposes it, with the opposite sign.",
            Self::Mirror(Corrected14112) => {
                "It corrects KAFKA-14112: the end offset is one past the last record."
            }
            Self::Mirror(LastPolled) => {
                "Its end offset is the offset after the last polled record."
            }
            Self::Mirror(EndOffsets) => "KIP-971 proposes it, and reads the end offset on a timer.",
            Self::Mirror(Flushed) => {
                "It uses the lro that the mirror last saved (flushed). Kafka exposes only that one."
            }
            Self::Share(ShareFormula::EndMinusStart) => "A tool could compute it before KIP-1226.",
            Self::Share(ShareFormula::Kip1226) => "Kafka reports it from 4.2 on.",
            Self::Own(_) => "It is your own formula.",
        }
    }
}

serialize_as! { Formula: |formula| formula.name(); }
