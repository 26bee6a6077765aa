#!/usr/bin/env python3
"""Gives tridentd and dbsp the same transactions on TPC-H's tables, and compares their CPU times. See ../README.md."""

import argparse
import contextlib
import json
import shutil
import statistics
import subprocess
import tempfile
from pathlib import Path
from typing import Any, NamedTuple

import duckdb

import changes
from changes import Row
from daemon import Daemon, Process, Wrong
from query import TRIDENTD, SQLQuery, compare_rows

SETTLED = 0.3  # seconds without work after which a phase is over
PAUSE = 0.01  # seconds after each transaction, so that neither engine gains from processor caches that are still warm
LOAD_STEP = 10_000  # events in each step of dbsp's load
DBSP_MODES = ["memory", "storage", "checkpoints"]


class Transaction(NamedTuple):
    """Events of one table. Two files cannot grow at the same instant, so tridentd could split events of several."""

    table: str
    events: list[bytes]

    def append_to(self, data: changes.Database) -> None:
        with data.path(self.table).open("ab") as file:
            file.write(b"".join(self.events))


class Phase(NamedTuple):
    transactions: list[Transaction]
    results: dict[str, list[Row]]  # DuckDB's after the last transaction, by query


class Workload:
    """The snapshot, and the phases of changes after it."""

    def __init__(self, data: changes.Database, queries: list[SQLQuery], sets: int) -> None:
        self.data = data
        self.queries = queries
        self.snapshot = changes.HeldSets(data, count=0, percent=0)
        self.loaded = self.results()
        self.warm_up = self.phase(sets=1, events=10_000, size=1000)
        self.batches = self.phase(sets=sets, events=5000, size=1000)
        self.singles = self.phase(sets=1, events=200, size=1)

    def results(self) -> dict[str, list[Row]]:
        return {query.name: query.oracle()[0] for query in self.queries}

    def phase(self, sets: int, events: int, size: int) -> Phase:
        """Makes sets of about this many events each, and cuts them into transactions of at most the given size."""
        percent = 100 * events / sum(self.snapshot.snapshot_lines.values())
        held = changes.HeldSets(self.data, sets, percent)
        placed = []  # each table's transactions are spread evenly over the phase
        for table in changes.KEYS:
            lines = [line for one in held.sets for line in one[table].splitlines(keepends=True)]
            for start in range(0, len(lines), size):
                placed.append((start / len(lines), Transaction(table, lines[start : start + size])))
        return Phase([transaction for _, transaction in sorted(placed)], self.results())


class Figures(NamedTuple):
    """The CPU seconds and the peak memory of one run."""

    load: float
    alone: float  # for a single event
    in_batch: float  # for an event in a batch
    peak: float  # MiB

    def cells(self) -> str:
        return f"{self.load:.2f} | {self.alone * 1e6:,.0f} | {self.in_batch * 1e6:.1f} | {self.peak:,.0f}"


class Tridentd:
    """The query as a materialized view."""

    def __init__(self, query: SQLQuery, stack: contextlib.ExitStack, binary: str) -> None:
        self.query = query
        self.process = stack.enter_context(Daemon(query.command(binary), query.environment(), query.directory / "log"))

    def load(self, counts: dict[str, int]) -> None:
        self.process.wait_until_committed({self.query.data.path(table): count for table, count in counts.items()})

    def apply(self, transaction: Transaction) -> None:
        before = self.txid()
        transaction.append_to(self.query.data)
        while self.txid() == before:
            self.process.sleep(0.001)

    def txid(self) -> int:
        """Reads the last txid from the store's floor file. A request or a debug log would cost the process CPU time."""
        (floor,) = self.query.directory.glob("store/*/floor")
        return int.from_bytes(floor.read_bytes()[:8])

    def rows(self) -> list[Row]:
        return self.process.get("sql?q=select+*+from+result")


class Dbsp:
    """The program in bench/peers/dbsp."""

    def __init__(self, query: SQLQuery, stack: contextlib.ExitStack, mode: str) -> None:
        self.mode = mode
        self.data = query.data
        command = [query.args.peer, query.name, query.data.directory]
        if mode != "memory":
            command.append(query.directory / "store")
        self.child = stack.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        self.process = Process(self.child.pid)

    def ask(self, command: str) -> Any:  # noqa: ANN401 (JSON)
        assert self.child.stdin and self.child.stdout
        self.child.stdin.write(f"{command}\n".encode())
        self.child.stdin.flush()
        answer = self.child.stdout.readline()
        if not answer:
            raise Wrong(f"dbsp exited with {self.child.wait()}")
        return json.loads(answer)

    def load(self, counts: dict[str, int]) -> None:
        self.ask("begin")
        for table, count in counts.items():
            for start in range(0, count, LOAD_STEP):
                self.ask(f"step {table} {min(LOAD_STEP, count - start)}")
        self.ask("commit")
        if self.mode != "memory":
            self.ask("checkpoint")

    def apply(self, transaction: Transaction) -> None:
        transaction.append_to(self.data)
        self.ask(f"apply {transaction.table} {len(transaction.events)}")
        if self.mode == "checkpoints":
            self.ask("checkpoint")

    def rows(self) -> list[Row]:
        weighted = self.ask("rows")
        for row, weight in weighted:
            if weight != 1:
                raise Wrong(f"{row} has the weight {weight}")
        return [row for row, _ in weighted]


def run_phase(engine: Tridentd | Dbsp, query: SQLQuery, phase: Phase) -> float:
    """Commits one transaction after another, checks the result, and returns the CPU seconds for an event."""
    transactions = [transaction for transaction in phase.transactions if transaction.table in query.tables]
    start = engine.process.cpu()
    for transaction in transactions:
        engine.apply(transaction)
        engine.process.sleep(PAUSE)
    engine.process.wait_until_idle(SETTLED)
    spent = engine.process.cpu() - start
    compare_rows(engine.rows(), phase.results[query.name])
    return spent / sum(len(transaction.events) for transaction in transactions)


def measure(query: SQLQuery, mode: str, workload: Workload) -> Figures:
    """Runs the workload in a new process."""
    workload.snapshot.rewind(query.tables)
    store = query.directory / "store"
    store.mkdir()
    with contextlib.ExitStack() as stack:
        stack.callback(shutil.rmtree, store)
        binary = {"tridentd": TRIDENTD, "baseline": query.args.baseline}.get(mode)
        engine = Tridentd(query, stack, binary) if binary else Dbsp(query, stack, mode)
        engine.load({table: workload.snapshot.snapshot_lines[table] for table in query.tables})
        engine.process.wait_until_idle(SETTLED)
        load = engine.process.cpu()
        compare_rows(engine.rows(), workload.loaded[query.name])

        run_phase(engine, query, workload.warm_up)
        in_batch = run_phase(engine, query, workload.batches)
        alone = run_phase(engine, query, workload.singles)
        return Figures(load, alone, in_batch, engine.process.peak())


def alternate(query: SQLQuery, workload: Workload) -> dict[str, Figures]:
    """Runs the modes in turn, and returns the median figures of each."""
    runs: dict[str, list[Figures]] = {mode: [] for mode in query.args.modes}
    for _ in range(query.args.runs):
        for mode, figures in runs.items():
            try:
                figures.append(measure(query, mode, workload))
            except Wrong as error:
                raise SystemExit(f"{query.name} in mode {mode} is WRONG: {error}") from None
    return {mode: Figures(*map(statistics.median, zip(*figures, strict=True))) for mode, figures in runs.items()}


def compare(args: argparse.Namespace, work: Path) -> None:
    data = changes.Database(duckdb.connect(config={"threads": 1}), work / "data", args.scale, seed=1)
    queries = [SQLQuery(f"q{number:02}", "default", work, data, args) for number in args.queries]
    workload = Workload(data, queries, args.sets)
    print("| query | engine | load, s | a single event, µs | an event in a batch, µs | peak MiB |")
    print("|---|---|---|---|---|---|")
    ratios = []
    for number, query in zip(args.queries, queries, strict=True):
        medians = alternate(query, workload)
        for mode, figures in medians.items():
            engine = f"dbsp, {mode}" if mode in DBSP_MODES else mode
            print(f"| Q{number} | {engine} | {figures.cells()} |", flush=True)
        if args.baseline:
            ratios.append([new / old for new, old in zip(medians["tridentd"], medians["baseline"], strict=True)])
    if ratios:
        means = " | ".join(f"{statistics.geometric_mean(column):.2f}" for column in zip(*ratios, strict=True))
        print(f"| geometric mean | tridentd / baseline | {means} |")


def main() -> None:
    queries = [3, 9, 18]
    modes = ["tridentd", *DBSP_MODES]
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("peer", nargs="?", help="the program built from bench/peers/dbsp (default: run only tridentd)")
    parser.add_argument("--scale", type=float, default=0.1, help="TPC-H scale factor (%(default)s)")
    parser.add_argument("--queries", nargs="+", type=int, choices=queries, default=queries)
    parser.add_argument("--modes", nargs="+", choices=modes)
    parser.add_argument("--baseline", help="another tridentd binary to compare with")
    parser.add_argument("--runs", type=int, default=1, help="report the median of this many alternating runs")
    parser.add_argument("--sets", type=int, default=10, help="sets of 5,000 changes in batches (%(default)s)")
    parser.set_defaults(memory_limit=None)
    args = parser.parse_args()
    args.modes = args.modes or (modes if args.peer else ["tridentd"])
    if not args.peer and set(args.modes) & set(DBSP_MODES):
        parser.error("the modes of dbsp need the peer")
    if args.runs < 1 or args.sets < 1:
        parser.error("--runs and --sets must be at least 1")
    if args.baseline:
        args.modes = ["baseline", "tridentd", *(mode for mode in args.modes if mode in DBSP_MODES)]
    for program in (TRIDENTD, args.peer, args.baseline, "tpchgen-cli"):
        if program and not shutil.which(program):
            parser.error(f"{program} was not found: see bench/README.md")
    with tempfile.TemporaryDirectory(prefix="tpch-") as work:
        compare(args, Path(work))


if __name__ == "__main__":
    main()
