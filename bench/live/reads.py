#!/usr/bin/env python3
"""Compares reads from a view in tridentd with reads from a materialized view in PostgreSQL. See ../README.md."""

import argparse
import re
import statistics
import sys
import tempfile
from pathlib import Path
from typing import LiteralString, NamedTuple

import psycopg

import server
from alternatives import BY_BALANCE, VIEWS, tridentd
from server import Server, Wrong, connect, output_of

ACCOUNTS_PER_SCALE = 100_000

# The balances are distinct, so that the ten largest are the same rows in both systems.
SETUP = f"""
UPDATE pgbench_accounts SET abalance = aid::bigint * 48271 % 2147483647;
CREATE TABLE regions (bid int PRIMARY KEY, region text);
INSERT INTO regions SELECT bid, 'region ' || bid FROM pgbench_branches;
CREATE MATERIALIZED VIEW balances AS {VIEWS["balances"]};
CREATE UNIQUE INDEX ON balances (aid);
{BY_BALANCE}
ALTER DATABASE bank SET max_parallel_workers_per_gather = 0;
"""


class Read(NamedTuple):
    name: str
    clients: int
    query: LiteralString  # :aid stands for a random account of the view


READS = [
    Read("a row by its key", 4, "SELECT abalance FROM balances WHERE aid = :aid"),
    Read("the ten largest, by an index", 4, "SELECT aid FROM balances ORDER BY abalance DESC LIMIT 10"),
    Read("an aggregate over all rows", 1, "SELECT count(*), sum(abalance) FROM balances WHERE region <> 'region 2'"),
]


def check(read: Read, ours: str, theirs: str) -> None:
    """Checks that a read returns the same rows from both URLs."""
    query = read.query.replace(":aid", "2")
    with connect(ours) as reader, connect(theirs) as db:
        got = reader.execute(query).fetchall()
        want = db.execute(query).fetchall()
    if got != want:
        raise Wrong(f"{query} has returned {got} instead of {want}")


def measure(read: Read, urls: list[str], options: argparse.Namespace, postgres: Server, scratch: Path) -> list[float]:
    """Returns the median number of reads per second from each URL. The URLs take turns."""
    script = scratch / "read.sql"
    rows = options.scale * ACCOUNTS_PER_SCALE // 2  # the view has the even accounts
    script.write_text(f"\\set aid 2 * random(1, {rows})\n{read.query}\n")
    flags = ["--no-vacuum", "--protocol=prepared", f"--client={read.clients}", f"--time={options.seconds}"]
    rates: dict[str, list[float]] = {url: [] for url in urls}
    for url in urls * options.rounds:
        report = output_of(postgres.pgbench, *flags, f"--file={script}", url)
        tps = re.search(r"^tps = ([\d.]+)", report, re.MULTILINE)
        if not tps:
            raise Wrong(f"pgbench has failed: {report[-2000:]}")
        rates[url].append(float(tps[1]))
    return [statistics.median(rates[url]) for url in urls]


def compare(options: argparse.Namespace, postgres: Server, url: str, scratch: Path) -> None:
    """Creates the view in both systems, and prints a table of the results."""
    with connect(url) as db:
        db.execute(SETUP)
        db.execute("VACUUM ANALYZE")
        db.execute("CHECKPOINT")
    with tridentd(url, scratch) as views:
        assert views.url
        print("| read | clients | PostgreSQL, reads/s | tridentd, reads/s | ratio |")
        print("|---|---|---|---|---|")
        for read in READS:
            check(read, views.url, url)
            theirs, ours = measure(read, [url, views.url], options, postgres, scratch)
            print(f"| {read.name} | {read.clients} | {theirs:,.0f} | {ours:,.0f} | {theirs / ours:.2f} |", flush=True)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--scale", type=int, default=10, help="pgbench's scale, of 100,000 accounts (default: 10)")
    parser.add_argument("--seconds", type=int, default=5, help="length of each run of pgbench (default: 5)")
    parser.add_argument("--rounds", type=int, default=1, help="runs for each read and system (default: 1)")
    options = parser.parse_args()
    if min(options.scale, options.seconds, options.rounds) < 1:
        parser.error("--scale, --seconds and --rounds must be at least 1")
    return options


def main() -> None:
    options = parse_options()
    with tempfile.TemporaryDirectory(prefix="tridentd-reads-") as temporary:
        scratch = Path(temporary)
        scratch.chmod(0o711)  # under root, the server runs as another user
        with server.started(scratch / "postgres") as postgres, postgres.database(options.scale) as url:
            compare(options, postgres, url, scratch)
    print("\nAll results are right.")


if __name__ == "__main__":
    try:
        main()
    except (Wrong, psycopg.Error, FileNotFoundError) as error:
        sys.exit(f"reads.py: {error}")
