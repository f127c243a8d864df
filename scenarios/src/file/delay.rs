//! Reads and writes a [`Delay`], which is a duration that may be random.
//!
//! A file has either a string such as `"2ms"`, or a table such as `{ kind = "exponential", mean = "2ms" }`.
//! Both become the simulator's [`Distribution`].

use std::borrow::Cow;
use std::fmt;

pub use isrlab_sim::engine::Distribution;
use isrlab_sim::engine::SimDuration;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::value::MapAccessDeserializer;
use serde::de::{Error, IntoDeserializer, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::Duration;

/// A constant or random duration.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Delay(pub Distribution);

/// A random duration. A plain duration such as `"2ms"` is constant.
#[derive(Default, Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(title = "a distribution")]
struct DistributionTable {
    /// The shape of the distribution.
    kind: DistributionKind,
    /// The shortest duration. Default: `"0s"`.
    min: Option<Duration>,
    /// The longest duration; not below `min`. Default: none.
    max: Option<Duration>,
    /// The mean duration. Default: none.
    mean: Option<Duration>,
    /// Half of the durations are longer. Default: none.
    median: Option<Duration>,
    /// Standard deviation of the logarithm.
    ///
    /// With 0.5, one duration in six is longer than 1.65 medians, and one in 43 longer than 2.7.
    /// Default: none.
    #[schemars(range(min = 0))]
    sigma: Option<f64>,
}

/// The shape of a distribution.
#[derive(Default, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
enum DistributionKind {
    /// Every duration from `min` to `max` is equally likely.
    #[schemars(extend("x-requires" = ["max"], "x-allows" = ["min"]))]
    #[default]
    Uniform,
    /// Short durations are the most likely, and there is no upper limit.
    #[schemars(extend("x-requires" = ["mean"]))]
    Exponential,
    /// Most durations are near the median, and a few far longer.
    #[schemars(extend("x-requires" = ["median", "sigma"]))]
    LogNormal,
}

impl From<SimDuration> for Delay {
    fn from(duration: SimDuration) -> Self {
        Delay(Distribution::Constant(duration))
    }
}

impl From<Delay> for Distribution {
    fn from(delay: Delay) -> Self {
        delay.0
    }
}

impl Serialize for Delay {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut table = DistributionTable::default();
        match self.0 {
            Distribution::Constant(duration) => return serializer.collect_str(&duration),
            Distribution::Uniform { min, max } => {
                table.kind = DistributionKind::Uniform;
                table.min = Some(min.into());
                table.max = Some(max.into());
            }
            Distribution::Exponential { mean } => {
                table.kind = DistributionKind::Exponential;
                table.mean = Some(mean.into());
            }
            Distribution::LogNormal { median, sigma } => {
                table.kind = DistributionKind::LogNormal;
                table.median = Some(median.into());
                table.sigma = Some(sigma);
            }
        }
        table.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Delay {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(DelayVisitor)
    }
}

/// Accepts both forms of a [`Delay`]: a string and a table.
struct DelayVisitor;

impl<'de> Visitor<'de> for DelayVisitor {
    type Value = Delay;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a duration or a distribution")
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Delay, E> {
        <Duration>::deserialize(text.into_deserializer()).map(|duration| duration.0.into())
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Delay, A::Error> {
        let table = DistributionTable::deserialize(MapAccessDeserializer::new(map))?;
        let required = |key, value: Option<Duration>| {
            value
                .map(|value| value.0)
                .ok_or_else(|| Error::missing_field(key))
        };

        let distribution = match table.kind {
            DistributionKind::Uniform => Distribution::Uniform {
                min: table.min.unwrap_or_default().0,
                max: required("max", table.max)?,
            },
            DistributionKind::Exponential => Distribution::Exponential {
                mean: required("mean", table.mean)?,
            },
            DistributionKind::LogNormal => Distribution::LogNormal {
                median: required("median", table.median)?,
                sigma: table.sigma.ok_or_else(|| Error::missing_field("sigma"))?,
            },
        };

        distribution.validate().map_err(Error::custom)?;
        Ok(Delay(distribution))
    }
}

impl JsonSchema for Delay {
    fn schema_name() -> Cow<'static, str> {
        "Delay".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "type": ["string", "object"],
            "anyOf": [generator.subschema_for::<Duration>(), generator.subschema_for::<DistributionTable>()],
            "x-type": "duration",
            "x-label": "delay",
            "x-accepts": "a duration such as \"2ms\", or a distribution such as { kind = \"log-normal\", \
                          median = \"2ms\", sigma = 0.4 } (kinds uniform, exponential, log-normal)",
        })
    }
}
