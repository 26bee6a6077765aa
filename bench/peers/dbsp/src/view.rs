//! The current rows of a query's result.

use std::collections::BTreeMap;

use dbsp::typed_batch::SpineSnapshot;
use dbsp::{DBData, IndexedZSetReader, OrdIndexedZSet, OutputHandle, ZWeight};
use serde_json::Value;

use crate::tables::Indexed;

pub trait View: Send {
    /// Applies the changes of the last transaction.
    fn refresh(&mut self);

    /// Returns each row with its weight.
    fn rows(&self) -> Vec<(Value, ZWeight)>;
}

struct Materialized<K: DBData, V: DBData> {
    output: OutputHandle<SpineSnapshot<OrdIndexedZSet<K, V>>>,
    weights: BTreeMap<(K, V), ZWeight>,
    to_json: fn(&K, &V) -> Value,
}

pub fn materialize<K: DBData, V: DBData>(stream: &Indexed<K, V>, to_json: fn(&K, &V) -> Value) -> Box<dyn View> {
    Box::new(Materialized { output: stream.accumulate_output(), weights: BTreeMap::new(), to_json })
}

impl<K: DBData, V: DBData> View for Materialized<K, V> {
    fn refresh(&mut self) {
        for changes in self.output.take_from_all() {
            for (key, value, change) in changes.iter() {
                let row = (key, value);
                let weight = self.weights.remove(&row).unwrap_or(0) + change;
                if weight != 0 {
                    self.weights.insert(row, weight);
                }
            }
        }
    }

    fn rows(&self) -> Vec<(Value, ZWeight)> {
        self.weights.iter().map(|((key, value), weight)| ((self.to_json)(key, value), *weight)).collect()
    }
}
