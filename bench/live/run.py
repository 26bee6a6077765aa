#!/usr/bin/env python3
"""Keeps views over pgbench's tables up to date with tridentd, with triggers and with REFRESH. See README.md."""

import argparse
import collections
import contextlib
import random
import re
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Generator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path

import psycopg

import server
from alternatives import ALTERNATIVES, PATIENCE, VIEWS, Views, repeating
from server import Connection, Server, Wrong, connect, cpu_seconds, value

CLIENTS = 4
MARKS_PER_SECOND = 50

# A mark moves 1 from account -1 to account 0. pgbench uses neither.
SETUP = """
INSERT INTO pgbench_accounts (aid, bid, abalance) VALUES (-1, 1, 0), (0, 1, 0);
CREATE TABLE regions (bid int PRIMARY KEY, region text);
INSERT INTO regions SELECT bid, 'region ' || bid FROM pgbench_branches;
ANALYZE regions;
"""
WRITE_MARK = """
WITH debit AS (UPDATE pgbench_accounts SET abalance = abalance - 1 WHERE aid = -1)
UPDATE pgbench_accounts SET abalance = abalance + 1 WHERE aid = 0 RETURNING abalance
"""
READ_MARK = "SELECT abalance FROM balances WHERE aid = 0"


@dataclass
class Figures:
    """What has been measured for one alternative. Times are in seconds, and CPU is in cores."""

    setup: float
    writers_cpu: float = 0
    server_cpu: float = 0
    own_cpu: float = 0
    writes: list[float] = field(default_factory=list)
    steady_tps: float = 0
    delays: list[float] = field(default_factory=list)
    longest_read: float = 0
    peak_tps: float = 0
    catching_up: float = 0


class Trial:
    """Measures one alternative, whose views are ready."""

    def __init__(self, options: argparse.Namespace, postgres: Server, url: str, scratch: Path, setup: float) -> None:
        self.options, self.postgres, self.url, self.scratch = options, postgres, url, scratch
        self.figures = Figures(setup)
        self.tps = 0.0  # of the last run of pgbench

    @contextlib.contextmanager
    def writing(self, *flags: str) -> Generator[None]:
        """Runs pgbench for the length of a phase. The block begins with it, and then waits for its end."""
        command = [self.postgres.pgbench, "--no-vacuum", f"--client={CLIENTS}", f"--time={self.options.seconds}"]
        with subprocess.Popen(
            [*command, *flags, self.url], cwd=self.scratch, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
        ) as pgbench:
            yield
            report = pgbench.communicate()[0]
        tps = re.search(r"^tps = ([\d.]+)", report, re.MULTILINE)
        if pgbench.returncode or not tps or re.search(r"failed transactions: [1-9]", report):
            raise Wrong(f"pgbench has failed: {report[-2000:]}")
        self.tps = float(tps[1])

    def measure_cost(self, views: Views) -> None:
        """Measures CPU and the writers' latency at the steady rate, without readers."""

        def used() -> tuple[float, ...]:
            return time.monotonic(), *self.postgres.cpu(), cpu_seconds(views.pid) if views.pid else 0

        with self.writing(f"--rate={self.options.rate}", "--log", "--log-prefix=writes"):
            time.sleep(1)
            before = used()
            time.sleep(self.options.seconds - 2)
            elapsed, *cpu = (end - start for start, end in zip(before, used(), strict=True))
        figures = self.figures
        figures.writers_cpu, figures.server_cpu, figures.own_cpu = (seconds / elapsed for seconds in cpu)
        figures.steady_tps = self.tps
        for log in self.scratch.glob("writes.*"):
            figures.writes += [int(line.split()[2]) / 1e6 for line in log.read_text().splitlines()]

    def measure_delay(self, db: Connection, url: str) -> None:
        """Measures how soon a reader sees marks that are written at random times, at the steady rate."""
        unseen: collections.deque[tuple[int, float]] = collections.deque()  # marks, with the times of their commits
        written, ended, gaps = threading.Event(), threading.Event(), random.Random(1)

        def mark() -> None:
            unseen.append((value(db, WRITE_MARK), time.monotonic()))
            written.set()

        def read(reader: Connection) -> None:
            while not ended.is_set() or unseen:
                if not unseen:
                    written.wait(0.1)
                    written.clear()
                    continue
                asked = time.monotonic()
                visible, now = value(reader, READ_MARK), time.monotonic()
                self.figures.longest_read = max(self.figures.longest_read, now - asked)
                while unseen and unseen[0][0] <= visible:
                    self.figures.delays.append(max(now - unseen.popleft()[1], 0))
                if unseen:
                    pause_for(now - unseen[0][1])

        with connect(url) as reader, ThreadPoolExecutor(1) as pool, self.writing(f"--rate={self.options.rate}"):
            reading = pool.submit(read, reader)
            try:
                with auditing(url), repeating(mark, lambda: gaps.expovariate(MARKS_PER_SECOND)):
                    time.sleep(self.options.seconds)
            finally:
                ended.set()
            reading.result()

    def measure_throughput(self, url: str | None) -> None:
        """Measures the writers without a limit on their rate."""
        with auditing(url) if url else contextlib.nullcontext(), self.writing():
            pass
        self.figures.peak_tps = self.tps

    def catch_up(self, db: Connection, reader: Connection) -> None:
        """Waits until the views have all that has been written."""
        mark, start = value(db, WRITE_MARK), time.monotonic()
        while value(reader, READ_MARK) < mark:
            pause_for(time.monotonic() - start)
        self.figures.catching_up = time.monotonic() - start


def pause_for(age: float) -> None:
    """Waits between two reads of a mark that was written age seconds ago. The reads must not become a load."""
    if age > PATIENCE:
        raise Wrong(f"a commit is not visible after {PATIENCE} seconds")
    time.sleep(max(0.0005, age / 100))


@contextlib.contextmanager
def auditing(url: str) -> Generator[None]:
    """Keeps checking that readers see only whole transactions. Each adds the same to an account and to a branch."""
    with connect(url) as reader:

        def audit() -> None:
            gap = value(reader, "SELECT sum(gap) FROM audit")
            if gap != 0:
                raise Wrong(f"branches and accounts differ by {gap}, so a part of a transaction is visible")

        with repeating(audit, lambda: 0.1):
            yield


def compare(db: Connection, reader: Connection) -> None:
    """Compares every row of the views with what their queries return from the tables."""
    for name, query in VIEWS.items():
        got = collections.Counter(reader.execute(f"SELECT * FROM {name}").fetchall())
        want = collections.Counter(db.execute(query).fetchall())
        if got != want:
            raise Wrong(f"{name} lacks {list(want - got)[:3]}, and should not have {list(got - want)[:3]}")


def measure(name: str, options: argparse.Namespace, postgres: Server, scratch: Path) -> Figures:
    scratch.mkdir()
    with postgres.database(options.scale) as url, connect(url) as db:
        db.execute(SETUP)
        start = time.monotonic()
        with ALTERNATIVES[name](url, scratch) as views:
            trial = Trial(options, postgres, url, scratch, time.monotonic() - start)
            trial.measure_cost(views)
            if views.url:
                trial.measure_delay(db, views.url)
            trial.measure_throughput(views.url)
            if views.url:
                with connect(views.url) as reader:
                    trial.catch_up(db, reader)
                    compare(db, reader)
    return trial.figures


def milliseconds(seconds: float) -> str:
    return f"{1000 * seconds:.1f}" if seconds < 0.1 else f"{1000 * seconds:,.0f}"


def percentiles(times: list[float]) -> str:
    cuts = statistics.quantiles(times, n=100, method="inclusive")
    return f"{milliseconds(cuts[49])}; {milliseconds(cuts[98])}"


def cells(f: Figures, none: Figures) -> dict[str, str]:
    """Returns an alternative's column of the results."""

    def of_views(text: str) -> str:
        return text if f.delays else ""

    added = f.writers_cpu + f.server_cpu + f.own_cpu - none.writers_cpu - none.server_cpu
    return {
        "delay p50; p99, ms": percentiles(f.delays) if f.delays else "",
        "longest read, ms": of_views(milliseconds(f.longest_read)),
        "CPU of writers; rest of server; tridentd": f"{f.writers_cpu:.2f}; {f.server_cpu:.2f}; {f.own_cpu:.2f}",
        "CPU added": of_views(f"{added:.2f}"),
        "steady writes/s": f"{f.steady_tps:,.0f}",
        "write p50; p99, ms": percentiles(f.writes),
        "peak writes/s": f"{f.peak_tps:,.0f}",
        "peak against none": f"{f.peak_tps / none.peak_tps:.2f}",
        "catching up after the peak, ms": of_views(milliseconds(f.catching_up)),
        "setup, s": of_views(f"{f.setup:.1f}"),
    }


def print_table(results: dict[str, Figures]) -> None:
    columns = [cells(figures, results["none"]) for figures in results.values()]
    print("| | " + " | ".join(results) + " |")
    print("|---" * (len(results) + 1) + "|")
    for row in columns[0]:
        print(f"| {row} | " + " | ".join(column[row] for column in columns) + " |")


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME", help=f"of {', '.join(ALTERNATIVES)} (default: all)")
    parser.add_argument("--scale", type=int, default=10, help="pgbench's scale, of 100,000 accounts (default: 10)")
    parser.add_argument("--rate", type=int, default=500, help="steady transactions per second (default: 500)")
    parser.add_argument("--seconds", type=int, default=8, help="length of each phase (default: 8)")
    options = parser.parse_args()
    for name in options.names:
        if name not in ALTERNATIVES:
            parser.error(f"{name} is not one of {', '.join(ALTERNATIVES)}")
    if options.scale < 1 or options.rate < 10 or options.seconds < 3:
        parser.error("--scale must be at least 1, --rate at least 10, and --seconds at least 3")
    return options


def main() -> None:
    options = parse_options()
    names = [name for name in ALTERNATIVES if name == "none" or not options.names or name in options.names]
    results: dict[str, Figures] = {}
    with tempfile.TemporaryDirectory(prefix="tridentd-live-") as temporary:
        scratch = Path(temporary)
        scratch.chmod(0o711)  # under root, the server runs as another user
        with server.started(scratch / "postgres") as postgres:
            for name in names:
                print(f"measuring: {name}", file=sys.stderr, flush=True)
                results[name] = measure(name, options, postgres, scratch / name)
    print_table(results)
    print("\nAll results are right.")


if __name__ == "__main__":
    try:
        main()
    except (Wrong, psycopg.Error, FileNotFoundError) as error:
        sys.exit(f"run.py: {error}")
