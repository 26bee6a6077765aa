#!/usr/bin/env python3
"""Runs the Nexmark queries with tridentd and compares all their rows with DuckDB's. Exits with 1 if any differ.

Needs go, Python's duckdb, and tridentd on the PATH or in $TRIDENTD.
"""
import argparse
import json
import os
import re
import resource
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import duckdb

HERE = Path(__file__).resolve().parent
TABLES = {
    "side": "key BIGINT, value TEXT",
    "persons": "id BIGINT, name TEXT, email TEXT, card TEXT, city TEXT, state TEXT, ts TIMESTAMP, extra TEXT",
    "auctions": "id BIGINT, item TEXT, description TEXT, initial BIGINT, reserve BIGINT, ts TIMESTAMP, "
    "expires TIMESTAMP, seller BIGINT, category BIGINT, extra TEXT",
    "bids": "auction BIGINT, bidder BIGINT, price BIGINT, channel TEXT, url TEXT, ts TIMESTAMP, extra TEXT",
}


def read_json(files, columns):
    names = [str(f) for f in files]
    return f"read_json({names}, format = 'newline_delimited', hive_partitioning = false, columns = {dict(columns)})"


def run(binary, pipeline, batch, data, work):
    """Runs a pipeline to the end of its input. Returns its CPU seconds."""
    copy = work / pipeline.name
    copy.write_text(pipeline.read_text() + (f"batch: {{max_records: {batch}}}\n" if batch else ""))
    command = [binary, "run", copy, "--until", "caught-up", "--drain", "--listen", "off", "--data", work / "store"]
    env = dict(os.environ, NEXMARK_DATA=str(data), NEXMARK_OUT=str(work / "results"))
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    done = subprocess.run(command, env=env, capture_output=True, text=True)
    if done.returncode:
        sys.exit(f"{pipeline.name}: exit status {done.returncode}\n{done.stderr}")
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def compare(db, sql, results):
    """Returns the number of expected rows, and of those that are missing from the results or surplus in them."""
    db.execute(f"CREATE OR REPLACE TABLE expected AS {sql}")
    columns = [row[:2] for row in db.execute("DESCRIBE expected").fetchall()]
    (rows,) = db.execute("SELECT count(*) FROM expected").fetchone()
    files = [f for f in results.rglob("result-*") if ".tridentd" not in f.parts]
    if not files:
        return rows, rows
    names = ", ".join(f'"{name}"' for name, _ in columns)
    db.execute("CREATE OR REPLACE TABLE changes AS FROM " + read_json(files, columns + [("op", "TEXT")]))
    inserts = f"SELECT {names} FROM changes WHERE op IS DISTINCT FROM 'delete'"
    deletes = f"SELECT {names} FROM changes WHERE op = 'delete'"
    db.execute(f"CREATE OR REPLACE VIEW ours AS {inserts} EXCEPT ALL {deletes}")
    # A float may differ in its last digits. A comment in the SQL may say what to compare instead of the rows.
    rounded = ", ".join(f'printf(\'%.12g\', "{n}")' if kind == "DOUBLE" else f'"{n}"' for n, kind in columns)
    note = re.search(r"^-- compare: (.*)$", sql, re.M)
    ours, theirs = f"SELECT {rounded} FROM ({note[1] if note else 'FROM ours'})", f"SELECT {rounded} FROM expected"
    pairs = [(ours, theirs), (theirs, ours), (deletes, inserts)]
    return rows, sum(db.execute(f"SELECT count(*) FROM ({a} EXCEPT ALL {b})").fetchone()[0] for a, b in pairs)


def summarize(db, sql):
    """Returns what the Go test checks: the number of rows, and for each column the sum of its numbers or lengths."""
    totals = {"rows": "count(*)"}
    for name, kind, *_ in db.execute(f"DESCRIBE {sql}").fetchall():
        if kind != "TIMESTAMP":
            totals[name] = f'sum(length("{name}"))' if kind == "VARCHAR" else f'sum("{name}")'
    row = db.execute(f"SELECT {', '.join(totals.values())} FROM ({sql})").fetchone()
    return {name: total if isinstance(total, int) else float(total or 0) for name, total in zip(totals, row)}


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("queries", nargs="*", help="such as q06; by default all")
    parser.add_argument("--events", type=int, default=50_000)
    parser.add_argument("--rate", type=int, default=1000, help="events per second of event time")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--batch", type=int, default=5000, help="records per batch; 0 for tridentd's default")
    parser.add_argument("--record", action="store_true", help="only write DuckDB's totals to testdata/totals.jsonl")
    args = parser.parse_args()
    if args.record:
        args.events, args.rate, args.seed = 3000, 100, 2  # as in nexmark_test.go
    pipelines = {f.stem: f for f in sorted(HERE.glob("queries/*.yaml"))}
    if unknown := [q for q in args.queries if q not in pipelines]:
        sys.exit(f"no such query: {' '.join(unknown)}")

    wrong = 0
    with tempfile.TemporaryDirectory(prefix="nexmark-") as tmp, duckdb.connect() as db:
        data = Path(tmp) / "data"
        flags = [f"-events={args.events}", f"-rate={args.rate}", f"-seed={args.seed}", f"-dir={data}"]
        subprocess.run(["go", "run", ".", *flags], cwd=HERE, check=True)
        for table, columns in TABLES.items():
            source = read_json([data / f"{table}.jsonl"], [c.split() for c in columns.split(", ")])
            db.execute(f"CREATE TABLE {table} AS FROM {source}")
        if args.record:
            queries = sorted(HERE.glob("queries/*.sql"))
            lines = [{"query": f.stem, "totals": summarize(db, f.read_text())} for f in queries]
            (HERE / "testdata/totals.jsonl").write_text("".join(json.dumps(line) + "\n" for line in lines))
            return False
        binary = shutil.which(os.environ.get("TRIDENTD", "tridentd")) or sys.exit("put tridentd on the PATH")
        print("query      rows  CPU seconds  result")
        for name in args.queries or pipelines:
            with tempfile.TemporaryDirectory(dir=tmp) as work:
                cpu = run(binary, pipelines[name], args.batch, data, Path(work))
                rows, differing = compare(db, pipelines[name].with_suffix(".sql").read_text(), Path(work) / "results")
            wrong += differing > 0
            verdict = f"{differing} rows differ" if differing else "equal"
            print(f"{name:<5}{rows:10}{cpu:13.2f}  {verdict}", flush=True)
    return wrong > 0


if __name__ == "__main__":
    sys.exit(main())
