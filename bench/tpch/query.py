"""One query of TPC-H as a pipeline: its runs, the check of its results, and its figures."""

import argparse
import collections
import datetime
import itertools
import json
import math
import os
import re
import statistics
import subprocess
import sys
import time
from decimal import Decimal
from pathlib import Path
from typing import Any, NamedTuple

import changes
from changes import Row
from daemon import Daemon, Wrong

HERE = Path(__file__).resolve().parent
TRIDENTD = os.environ.get("TRIDENTD", "tridentd")
MIB = 1 << 20
FLOOR = 0.01  # seconds; a round's cost is a difference of two runs, and means nothing below this
SETTLED = 2.0  # seconds without work after which a process counts as idle again

# A child inherits its parent's peak memory, so a small process in between does the measuring.
MEASURE = """
import os, sys
_, status, used = os.wait4(os.posix_spawnp(sys.argv[1], sys.argv[1:], os.environ), 0)
print(used.ru_utime + used.ru_stime, used.ru_maxrss)
sys.exit(os.waitstatus_to_exitcode(status))
"""

# Reads the needed columns of the snapshot and computes a query once. Python's start does not count.
FROM_FILES = """
import sys, time, duckdb
db = duckdb.connect(config={"threads": 1})
db.execute("set enable_progress_bar = false")
start = time.process_time()
db.execute(sys.argv[1]).fetchall()
print(time.process_time() - start)
"""


class Measured(NamedTuple):
    cpu: float  # seconds
    peak: float  # MiB
    output: list[str]  # the words of standard output
    log: str  # standard error


def measure(*command: str | Path, env: dict[str, str] | None = None) -> Measured:
    done = subprocess.run(
        [sys.executable, "-S", "-c", MEASURE, *map(str, command)], env=env, capture_output=True, text=True, check=False
    )
    if done.returncode:
        raise Wrong(f"{Path(command[0]).name} exited with {done.returncode}: {done.stderr.strip()[-2000:]}")
    *output, cpu, kib = done.stdout.split()
    return Measured(float(cpu), int(kib) / 1024, output, done.stderr)


def totals(log: str) -> collections.Counter[str]:
    """Returns the records that a run has processed and the keys that it has read and written, from its debug log."""
    counts: collections.Counter[str] = collections.Counter()
    for entry in map(json.loads, log.splitlines()):
        if entry["@message"] == "totals":
            counts.update({name: entry[name] for name in ("records", "reads", "writes")})
    return counts


def size(directory: Path) -> int:
    return sum(file.stat().st_size for file in directory.rglob("*") if file.is_file())


def same(got: str | int | Decimal | None, want: object) -> bool:
    """Compares a value of the sink with DuckDB's: exactly, unless DuckDB has computed it as a float."""
    if got is None or want is None:
        return got is want
    if isinstance(want, float):
        return math.isclose(float(got), want, rel_tol=1e-12, abs_tol=1e-15)
    if isinstance(want, datetime.date):
        return got in (str(want), f"{want}T00:00:00Z")
    return (Decimal(got) if isinstance(want, (int, Decimal)) else got) == want


def compare_rows(got: list[Row], result: list[Row]) -> None:
    """Raises Wrong unless the rows are those of DuckDB's result, in any order."""
    if len(got) != len(result):
        raise Wrong(f"{len(got)} rows instead of {len(result)}")
    if result:
        exact = [name for name, value in result[0].items() if isinstance(value, (int, str))]

        def order(row: Row) -> list[str]:
            return [str(row.get(name)) for name in exact]

        for g, w in zip(sorted(got, key=order), sorted(result, key=order), strict=True):
            if g.keys() != w.keys() or not all(same(g[name], w[name]) for name in w):
                raise Wrong(f"{g} instead of {w}")


class Query:
    """One pipeline with one batch size."""

    def __init__(self, name: str, batch: str, work: Path, data: changes.Database, args: argparse.Namespace) -> None:
        self.name, self.batch, self.data, self.args = name, batch, data, args
        self.sql = (HERE / "queries" / f"{name}.sql").read_text()
        self.directory = work / f"{name}-{batch}"
        self.directory.mkdir()
        text = (HERE / "queries" / f"{name}.yaml").read_text()
        self.tables = [table for table in changes.KEYS if f"/{table}.jsonl" in text]
        self.file = self.write(text)
        self.error: str | None = None
        self.rows: collections.Counter[tuple[tuple[str, Any], ...]] = collections.Counter()  # that the sink holds
        self.read: set[Path] = set()  # the sink's files that are in rows
        self.results: list[list[Row]] = []  # DuckDB's, after the snapshot and after each round

        self.stored = self.input = 0  # bytes, after the snapshot
        self.peak = self.first_peak = self.duck_peak = 0.0  # MiB: of all runs, of the first, and of DuckDB's first
        self.first = self.duck_first = 0.0  # CPU seconds for the snapshot
        # CPU seconds in each timed round: of its run, of a further run without input, and of DuckDB's query.
        self.rounds: list[float] = []
        self.empty: list[float] = []
        self.recomputed: list[float] = []
        self.cost = 0.0  # CPU seconds for a set of changes
        self.sets = 0  # of changes, in the timed runs
        self.counts: collections.Counter[str] = collections.Counter()  # the totals of those runs

    def write(self, text: str) -> Path:
        """Writes the pipeline file, given the YAML text, and returns its path."""
        file = self.directory / f"{self.name}.yaml"
        if self.batch != "default":
            text += f"batch: {{max_records: {int(self.batch)}}}\n"
        if self.args.memory_limit:
            text += f"memory_limit: {self.args.memory_limit}\n"
        file.write_text(text)
        return file

    def command(self, binary: str | None = None) -> list[str | Path]:
        return [binary or TRIDENTD, "run", self.file, "--data", self.directory / "store", "--log-format", "json"]

    def environment(self) -> dict[str, str]:
        return os.environ | {"TPCH_DATA": str(self.data.directory)}

    def run(self, binary: str | None = None) -> Measured:
        """Runs the pipeline until it has caught up."""
        flags = ["--until", "caught-up", "--listen", "off", "--log-level", "debug"]
        measured = measure(*self.command(binary), *flags, env=self.environment())
        self.peak = max(self.peak, measured.peak)
        return measured

    def fold(self) -> None:
        """Applies the sink's new inserts and deletes to the rows."""
        for file in sorted(set(self.directory.glob("results/*/*.jsonl")) - self.read):
            self.read.add(file)
            for line in file.read_text().splitlines():
                row = json.loads(line, parse_float=Decimal)
                step = {"insert": 1, "delete": -1}[row.pop("op")]
                self.rows[tuple(row.items())] += step
                if self.rows[tuple(row.items())] < 0:
                    raise Wrong(f"{file.name} deletes a row that is not there: {line}")
        self.rows = +self.rows

    def comparable(self, result: list[Row]) -> tuple[list[Row], list[Row]]:
        """Returns our rows, and DuckDB's in the same form."""
        self.fold()
        got = [dict(row) for row in self.rows.elements()]
        if "limit " in self.sql:
            return got, [row | {"place": i + 1} for i, row in enumerate(result)]
        if not got and len(result) == 1 and set(result[0].values()) == {None}:
            return got, []  # a YAML aggregate of no rows may send no row
        return got, result

    def check(self, result: list[Row]) -> None:
        self.results.append(result)
        compare_rows(*self.comparable(result))

    def from_files(self) -> tuple[float, float]:
        """Returns the CPU seconds and the peak MiB that DuckDB needs to compute the query from the snapshot's files."""
        load = ""
        for table in self.tables:
            columns = {c: kind for c, kind in self.data.columns[table].items() if re.search(rf"\b{c}\b", self.sql)}
            events = changes.read_events(self.data.path(table), columns)
            load += f"create table {table} as select {changes.after(columns)} from {events};"
        measured = measure(sys.executable, "-c", FROM_FILES, load + self.sql)
        return float(measured.output[0]), measured.peak

    def oracle(self) -> tuple[list[Row], float]:
        """Returns DuckDB's result from its loaded tables, and the CPU seconds."""
        start = time.process_time()
        cursor = self.data.db.execute(self.sql)
        rows = cursor.fetchall()
        names = [column[0] for column in cursor.description]
        return [dict(zip(names, row, strict=True)) for row in rows], time.process_time() - start

    def loaded(self, cpu: float, peak: float) -> None:
        """Notes what the snapshot has cost us, and measures what it costs DuckDB."""
        self.first, self.first_peak = cpu, peak
        self.stored = size(self.directory / "store")
        self.input = sum(self.data.path(table).stat().st_size for table in self.tables)
        self.duck_first, self.duck_peak = self.from_files()

    def snapshot(self) -> None:
        measured = self.run(self.args.snapshot_with)
        self.check(self.oracle()[0])
        self.loaded(measured.cpu, measured.peak)

    def round(self, timed: bool) -> None:
        measured = self.run()
        result, recomputed = self.oracle()
        self.check(result)
        if not timed:
            return
        self.rounds.append(measured.cpu)
        self.recomputed.append(recomputed)
        self.empty.append(self.run().cpu)
        self.check(self.results.pop())
        self.cost = max(FLOOR, statistics.median(self.rounds) - min(self.empty)) / self.args.repeat
        self.sets += self.args.repeat
        self.counts += totals(measured.log)

    def follow(self, held: changes.HeldSets) -> None:
        """Lets one process load the snapshot and then take the sets of changes, one after another."""
        lines = held.rewind(self.tables)
        with Daemon(self.command(), self.environment(), self.directory / "log") as daemon:
            daemon.wait_until_committed(lines)
            daemon.wait_until_idle(SETTLED)
            self.loaded(daemon.cpu(), daemon.peak())

            counts, records, start = daemon.keys(), lines.total(), daemon.cpu()
            for events in held.sets:
                lines += held.append(events, self.tables)
                daemon.wait_until_committed(lines)
            daemon.wait_until_idle(SETTLED)
            self.sets = len(held.sets)
            self.cost = (daemon.cpu() - start) / self.sets
            self.counts = daemon.keys() - counts
            self.counts["records"] = lines.total() - records
            self.peak = daemon.peak()
        self.check(self.oracle()[0])
        self.recomputed = [self.oracle()[1] for _ in range(5)]

    def snapshot_ratio(self) -> float:
        return self.first / self.duck_first

    def changes_ratio(self) -> float:
        return self.cost / statistics.median(self.recomputed)

    def per_event(self, total: float) -> float:
        return total / self.counts["records"]

    def __str__(self) -> str:
        head = f"{self.name} batch={self.batch}"
        if self.error:
            return f"{head} WRONG {self.error}"
        outcome = f"{head} right, {len(self.results[-1])} rows"
        if len(self.results) > 1:
            moved = sum(a != b for a, b in itertools.pairwise(self.results))
            outcome += f", moved in {moved}/{len(self.results) - 1} rounds"
        parts = [
            outcome,
            f"snapshot {self.first:.2f}s / {self.duck_first:.2f}s = {self.snapshot_ratio():.1f}x, "
            f"{self.first_peak:.0f} / {self.duck_peak:.0f} MiB",
            f"store {self.stored / MIB:.0f} / input {self.input / MIB:.0f} MiB",
        ]
        if self.sets:
            cost = f"changes {self.cost:.4f}s / {statistics.median(self.recomputed):.4f}s = {self.changes_ratio():.2f}x"
            if self.empty:
                cost += f", plus {min(self.empty):.2f}s for an empty run"
            parts.append(cost)
        if self.counts["records"]:
            parts.append(
                f"an event {self.per_event(self.cost * self.sets) * 1e6:.1f} µs, "
                f"reads {self.per_event(self.counts['reads']):.2f} and "
                f"writes {self.per_event(self.counts['writes']):.2f} keys"
            )
        return " | ".join(parts)


class SQLQuery(Query):
    """The same query as a materialized view, with no help for the planner."""

    def write(self, text: str) -> Path:
        """Writes a SQL file in place of the YAML text."""
        file = self.directory / f"{self.name}.sql"
        text = "" if self.batch == "default" else f"SET batch.max_records = {int(self.batch)};\n"
        if self.args.memory_limit:
            text += f"SET memory_limit = '{self.args.memory_limit}';\n"
        for table in self.tables:
            columns = ", ".join(
                f"{name} {kind}"
                for name, kind in self.data.columns[table].items()
                if name in changes.KEYS[table] or re.search(rf"\b{name}\b", self.sql)
            )
            text += (
                f"CREATE TABLE {table} ({columns}, PRIMARY KEY ({', '.join(changes.KEYS[table])}))\n"
                f"  WITH (connector = 'file', paths = '{self.data.path(table)}', format = 'debezium');\n"
            )
        file.write_text(f"{text}CREATE MATERIALIZED VIEW result AS\n{self.sql.strip()};\n")
        return file

    def comparable(self, result: list[Row]) -> tuple[list[Row], list[Row]]:
        done = subprocess.run(
            [TRIDENTD, "query", self.file, "result", "--format", "json", "--data", self.directory / "store"],
            capture_output=True,
            text=True,
            check=False,
        )
        if done.returncode:
            raise Wrong(f"query exited with {done.returncode}: {done.stderr.strip()[-2000:]}")
        return json.loads(done.stdout, parse_float=Decimal), result
