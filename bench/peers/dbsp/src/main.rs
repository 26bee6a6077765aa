//! Maintains a query of TPC-H with dbsp, for bench/tpch/dbsp.py.
//!
//! It reads one command from each line of its standard input, and answers each with a line of JSON:
//!
//! - `apply TABLE COUNT` runs a transaction of the table's next events.
//! - `begin`, any number of `step TABLE COUNT`, and `commit` run a large transaction.
//! - `checkpoint` makes the state durable.
//! - `rows` returns the result.

use std::collections::{HashMap, HashSet};
use std::path::PathBuf;
use std::{env, io};

use anyhow::{Context, Result, bail};
use dbsp::Runtime;
use dbsp::circuit::{CircuitConfig, CircuitStorageConfig, StorageConfig, StorageOptions};
use dbsp::mimalloc::MiMalloc;
use serde_json::Value;
use tpch_dbsp::{Tables, q03, q09, q18};

#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

const USAGE: &str = "usage: tpch-dbsp q03|q09|q18 INPUT_DIRECTORY [STORAGE_DIRECTORY]";

fn storage(path: String) -> Result<CircuitStorageConfig> {
    let config = StorageConfig { path, cache: Default::default() };
    Ok(CircuitStorageConfig::for_config(config, StorageOptions::default())?)
}

fn main() -> Result<()> {
    let mut args = env::args().skip(1);
    let query = match args.next().as_deref() {
        Some("q03") => q03,
        Some("q09") => q09,
        Some("q18") => q18,
        _ => bail!(USAGE),
    };
    let directory = PathBuf::from(args.next().context(USAGE)?);
    // The benchmark compares CPU time, and one worker needs no exchange.
    let config = CircuitConfig::with_workers(1).with_storage(args.next().map(storage).transpose()?);

    let (mut circuit, (mut readers, mut view)) = Runtime::init_circuit(config, move |circuit| {
        let mut tables = Tables { circuit, directory: &directory, readers: HashMap::new() };
        let view = query(&mut tables)?;
        Ok((tables.readers, view))
    })?;
    let mut read = |table: &str, count: &str| -> Result<()> {
        let reader = readers.get_mut(table).with_context(|| format!("the query does not read {table}"))?;
        reader(count.parse()?)
    };

    for line in io::stdin().lines() {
        let line = line?;
        let words: Vec<&str> = line.split_whitespace().collect();
        let mut answer = Value::Null;
        match words[..] {
            ["apply", table, count] => {
                read(table, count)?;
                circuit.transaction()?;
                view.refresh();
            }
            ["begin"] => circuit.start_transaction()?,
            ["step", table, count] => {
                read(table, count)?;
                circuit.step()?;
            }
            ["commit"] => {
                circuit.commit_transaction()?;
                view.refresh();
            }
            ["checkpoint"] => {
                circuit.checkpoint().run()?;
                circuit.gc_checkpoint(HashSet::new())?;
            }
            ["rows"] => answer = serde_json::to_value(view.rows())?,
            _ => bail!("unknown command: {line}"),
        }
        println!("{answer}");
    }
    Ok(())
}
