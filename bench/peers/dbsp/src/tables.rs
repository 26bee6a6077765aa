//! Tables with primary keys, read from files of Debezium events.

use std::collections::HashMap;
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::Path;

use anyhow::{Context, Result, bail, ensure};
use dbsp::operator::Update;
use dbsp::utils::Tup2;
use dbsp::{DBData, OrdIndexedZSet, RootCircuit, Stream};
use serde::Deserialize;
use serde::de::DeserializeOwned;

/// The changes of a collection that is indexed by `K`.
pub type Indexed<K, V> = Stream<RootCircuit, OrdIndexedZSet<K, V>>;

/// Passes the given number of further events from a table's file to the circuit.
pub type Reader = Box<dyn FnMut(usize) -> Result<()> + Send>;

/// A `DECIMAL(15, 2)`. The way through a float is exact for 15 digits.
#[derive(Default, Deserialize)]
pub struct Decimal(f64);

impl Decimal {
    pub fn hundredths(&self) -> i64 {
        (self.0 * 100.0).round() as i64
    }
}

/// An update has no old row, and a delete has only the key.
#[derive(Deserialize)]
struct Event<Row> {
    before: Option<Row>,
    after: Option<Row>,
}

/// The inputs of a circuit under construction.
pub struct Tables<'a> {
    pub circuit: &'a RootCircuit,
    pub directory: &'a Path,
    pub readers: HashMap<&'static str, Reader>,
}

impl Tables<'_> {
    /// Adds a table. `split` returns a row's primary key and the other columns that the query needs.
    pub fn add<Row, K, V>(&mut self, name: &'static str, split: fn(Row) -> (K, V)) -> Result<Indexed<K, V>>
    where
        Row: DeserializeOwned + 'static,
        K: DBData,
        V: DBData,
    {
        let path = self.directory.join(format!("{name}.jsonl"));
        let file = File::open(&path).with_context(|| format!("opening {}", path.display()))?;
        let mut file = BufReader::with_capacity(1 << 16, file);
        let mut line = String::new();
        let (stream, mut input) = self.circuit.add_input_map::<K, V, V, _>(|old, new| old.clone_from(new));

        let reader = move |count: usize| -> Result<()> {
            let mut updates = Vec::with_capacity(count);
            for _ in 0..count {
                line.clear();
                ensure!(file.read_line(&mut line)? > 0, "{name} has too few events");
                let event: Event<Row> = serde_json::from_str(&line)?;
                updates.push(match (event.before.map(split), event.after.map(split)) {
                    (_, Some((key, value))) => Tup2(key, Update::Insert(value)),
                    (Some((key, _)), None) => Tup2(key, Update::Delete),
                    (None, None) => bail!("an event of {name} has no row"),
                });
            }
            input.append(&mut updates);
            Ok(())
        };
        self.readers.insert(name, Box::new(reader));
        Ok(stream)
    }
}
