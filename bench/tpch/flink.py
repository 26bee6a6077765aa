#!/usr/bin/env python3
"""Runs the SQL of TPC-H over one change stream in tridentd and Flink, and compares their CPU times. See README.md."""

import argparse
import collections
import json
import math
import os
import re
import select
import statistics
import subprocess
import sys
import tempfile
from decimal import Decimal
from pathlib import Path

import duckdb

import changes
from changes import Row
from daemon import Wrong
from query import HERE, SQLQuery

WARM_UP_SCALE = 0.01
SETTINGS = {
    "parallelism.default": "1",  # two readers of one file would reorder its changes
    "table.optimizer.join-reorder-enabled": "true",  # some queries list unrelated tables next to each other
}


class Flink:
    """The JVM of bench/peers/flinksql, which runs one job after another."""

    def __init__(self, work: Path, patience: float) -> None:
        self.work, self.patience = work, patience
        build = [HERE.parent / "peers" / "build.sh", "flinksql", work / "java"]
        self.classes = subprocess.run(build, stdout=subprocess.PIPE, text=True, check=True).stdout.strip()
        self.start()

    def start(self) -> None:
        opens = [f"--add-opens=java.base/{package}=ALL-UNNAMED" for package in ("java.lang", "java.util")]
        with (self.work / "flink.log").open("a") as log:
            self.jvm = subprocess.Popen(
                ["java", "-Xmx4g", "-XX:+UseParallelGC", *opens, "-cp", self.classes, "Peer"],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=log,
                bufsize=0,
            )
        self.answer("VERSION")

    def stop(self) -> None:
        self.jvm.kill()
        self.jvm.wait()

    def answer(self, word: str) -> str:
        """Returns the rest of the next line that begins with a word."""
        assert self.jvm.stdout
        while select.select([self.jvm.stdout], [], [], self.patience)[0]:
            line = self.jvm.stdout.readline().decode()
            if not line:
                raise SystemExit((self.work / "flink.log").read_text()[-4000:])
            if line.startswith(word):
                return line.removeprefix(word).strip()
        raise TimeoutError

    def cpu(self) -> float:
        fields = Path(f"/proc/{self.jvm.pid}/stat").read_text().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def run(self, query: SQLQuery, data: changes.Database, work: Path) -> float:
        """Runs a query over the files of a database, and returns the CPU seconds."""
        statements = [text for table in query.tables for text in declare(table, query.sql, data)]
        job = {"sql": in_flink(query.sql), "work": str(work), "updating": True}
        assert self.jvm.stdin
        before = self.cpu()
        self.jvm.stdin.write(json.dumps(job | {"statements": statements, "settings": SETTINGS}).encode() + b"\n")
        try:
            failure = self.answer("DONE")
        except TimeoutError:
            spent = self.cpu() - before
            self.stop()
            self.start()
            raise Wrong(f"Flink had not finished after {spent:.0f} CPU seconds") from None
        if failure:
            raise Wrong(f"Flink failed: {failure[:300]}")
        return self.cpu() - before


def declare(table: str, sql: str, data: changes.Database) -> list[str]:
    """Returns the statements for a table with the columns that a query mentions. Dates arrive as days since 1970."""
    columns = {c: kind for c, kind in data.columns[table].items() if re.search(rf"\b{c}\b", sql)}
    sent = ", ".join(f"{c} {({'DATE': 'INT', 'VARCHAR': 'STRING'}).get(kind, kind)}" for c, kind in columns.items())
    read = ", ".join(
        f"TIMESTAMPADD(DAY, {c}, DATE '1970-01-01') AS {c}" if kind == "DATE" else c for c, kind in columns.items()
    )
    return [
        f"CREATE TABLE {table}_events ({sent}) "
        f"WITH ('connector' = 'filesystem', 'path' = '{data.path(table)}', 'format' = 'debezium-json')",
        f"CREATE VIEW {table} AS SELECT {read} FROM {table}_events",
    ]


def in_flink(sql: str) -> str:
    """Returns a query as Flink accepts it: a stream has no order without a limit, and VALUE is a reserved word."""
    if "limit " not in sql:
        sql = re.sub(r"\norder by .*", "", sql)
    return re.sub(r"\bvalue\b", "`value`", sql)


def check(work: Path, want: list[Row]) -> None:
    """Compares Flink's rows with DuckDB's. Flink rounds products and quotients of decimals to six places."""
    rows: collections.Counter[tuple[object, ...]] = collections.Counter()
    for file in (work / "results").glob("part-*"):
        for line in file.read_text().splitlines():
            event = json.loads(line, parse_float=Decimal)
            rows[tuple(event["data"].values())] += {"insert": 1, "delete": -1}[event["type"]]
    got = list(rows.elements())
    if len(got) != len(want) or any(count < 0 for count in rows.values()):
        raise Wrong(f"Flink has {len(got)} rows instead of {len(want)}")

    def same(ours: object, theirs: object) -> bool:
        if isinstance(ours, (int, Decimal)) and isinstance(theirs, (int, float, Decimal)):
            return math.isclose(ours, theirs, rel_tol=1e-6, abs_tol=1e-6)
        return str(ours) == str(theirs)

    for row in want:
        match = next((g for g in got if all(map(same, g, row.values()))), None)
        if match is None:
            raise Wrong(f"Flink lacks {row}")
        got.remove(match)


def compare(args: argparse.Namespace, work: Path) -> bool:
    """Runs the benchmark in a directory, and returns whether all of tridentd's results were right."""
    small = changes.Database(duckdb.connect(), work / "small", WARM_UP_SCALE, seed=1)
    data = changes.Database(duckdb.connect(), work / "data", args.scale, seed=1)
    data.old_rows = True  # Flink refuses an update without its old row
    data.change(args.changes)
    names = [f"q{q:02}" for q in args.queries or range(1, 23)]
    flink, ratios, right = Flink(work, args.patience), [], True
    try:
        for name in names:
            query = SQLQuery(name, "default", work, data, args)
            want = query.oracle()[0]
            try:
                ours = query.run().cpu
                query.check(want)
            except Wrong as error:
                right = False
                print(f"{name} WRONG {error}", flush=True)
                continue
            try:
                flink.run(query, small, query.directory / "warm-up")
                theirs = flink.run(query, data, query.directory / "flink")
                check(query.directory / "flink", want)
            except Wrong as error:
                print(f"{name} tridentd {ours:.2f}s | {error}", flush=True)
                continue
            ratios.append(theirs / ours)
            print(f"{name} Flink {theirs:.2f}s / tridentd {ours:.2f}s = {ratios[-1]:.1f}x", flush=True)
    finally:
        flink.stop()
    if ratios:
        print(
            f"scale {args.scale}, {len(ratios)} of {len(names)} queries: Flink's CPU is {min(ratios):.1f} to "
            f"{max(ratios):.1f} times tridentd's, geomean {statistics.geometric_mean(ratios):.1f}"
        )
    return right


def main() -> bool:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("scale", type=float, help="TPC-H scale factor, such as 0.1")
    parser.add_argument("queries", nargs="*", type=int, help="such as 1 3 21; all by default")
    parser.add_argument("--changes", type=float, default=5, help="percentage of rows that change (%(default)s)")
    parser.add_argument("--patience", type=float, default=600, help="seconds that a job of Flink gets (%(default)s)")
    parser.set_defaults(memory_limit=None)
    with tempfile.TemporaryDirectory(prefix="tpch-") as work:
        return compare(parser.parse_intermixed_args(), Path(work))


if __name__ == "__main__":
    sys.exit(0 if main() else 1)
