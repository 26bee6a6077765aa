#!/usr/bin/env python3
"""Keeps all 22 queries of TPC-H in one pipeline over PostgreSQL, and compares its cost with the server's."""

import argparse
import collections
import contextlib
import os
import random
import re
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Generator
from pathlib import Path

import psycopg

import server
import tpch_tables
from alternatives import TRIDENTD, readable, repeating
from server import Connection, Server, Wrong, connect, cpu_seconds, output_of, value

PATIENCE = 3600  # seconds
MIB = 1 << 20

# The view pulse shares no table with the others. Its delay shows how long they hold up the batches.
BEAT = "CREATE TABLE beat (id int PRIMARY KEY, n int); INSERT INTO beat VALUES (1, 0)"
PULSE = "SELECT max(n) AS n FROM beat"

ADDED_VIEW = """SELECT o_clerk, l_shipmode, count(*) AS n, sum(l_tax) AS tax
    FROM orders JOIN lineitem ON l_orderkey = o_orderkey GROUP BY 1, 2"""
ADDED_ROWS = """CREATE TABLE notes AS SELECT row_number() OVER () AS id, l_shipmode::text AS kind FROM lineitem;
    ALTER TABLE notes ADD PRIMARY KEY (id)"""
ADDED_TABLE = "CREATE TABLE notes (id bigint PRIMARY KEY, kind text) WITH (connector = 'postgres');\n"


class Pipeline:
    """The file that init writes for a database, with the benchmark's views, and its run."""

    def __init__(self, database: str, scratch: Path, memory: int) -> None:
        self.file = scratch / "whole.sql"
        self.data = scratch / "tridentd-data"
        self.environment = os.environ | {"DATABASE_URL": database, "TRIDENTD_DATA_DIR": str(self.data)}
        self.views: dict[str, str] = {}
        self.pid = 0
        self.url = ""
        output_of(TRIDENTD, "init", "--sql", database, "-o", self.file, env=self.environment)
        tables = re.sub(r"(?ms)^CREATE MATERIALIZED VIEW.*?;", "", self.file.read_text())
        self.file.write_text(f"SET memory_limit = '{memory}MiB';\n{tables}")

    def declare(self, name: str, query: str, table: str = "") -> None:
        self.views[name] = query
        with self.file.open("a") as file:
            file.write(f"{table}CREATE MATERIALIZED VIEW {name} AS {query};\n")

    @contextlib.contextmanager
    def running(self) -> Generator[None]:
        """Runs the pipeline. The block begins when it has caught up, and ends with SIGKILL."""
        log = self.file.with_suffix(".log")
        command = [TRIDENTD, "run", self.file, "--listen=127.0.0.1:0", "--pg-listen=127.0.0.1:0", "--log-format=json"]
        with log.open("w") as out, subprocess.Popen(command, env=self.environment, stdout=out, stderr=out) as process:
            try:
                self.pid = process.pid
                self.url = readable(process, log, "SELECT n FROM pulse", PATIENCE)
                self.catch_up()
                yield
            finally:
                process.kill()

    def catch_up(self, view: str = "pulse") -> None:
        """Waits until a view has all commits so far."""
        deadline = time.monotonic() + PATIENCE
        with connect(self.url) as reader:
            reader.execute("SET tridentd.read_after = 'now'")
            while True:
                try:
                    reader.execute(f"SELECT FROM {view} LIMIT 1".encode())
                except psycopg.OperationalError:  # the wait has timed out, or a table is still loading
                    if reader.broken or time.monotonic() > deadline:
                        raise
                    time.sleep(0.25)
                else:
                    return

    def cpu_when_idle(self) -> float:
        """Waits for the batches and the compactions after them, and returns the CPU seconds of the process."""
        self.catch_up()
        while True:
            before = cpu_seconds(self.pid)
            time.sleep(3)
            if cpu_seconds(self.pid) - before <= 0.1:
                return cpu_seconds(self.pid)

    def disk_bytes(self) -> int:
        """Returns the space of the store and of the spill files, which are open but deleted."""
        blocks: dict[int, int] = {}
        for directory, _, names in os.walk(self.data):
            for name in names:
                with contextlib.suppress(FileNotFoundError):
                    file = Path(directory, name).stat()
                    blocks[file.st_ino] = file.st_blocks
        for descriptor in Path(f"/proc/{self.pid}/fd").glob("*"):
            with contextlib.suppress(FileNotFoundError):
                file = descriptor.stat()
                if file.st_nlink == 0:
                    blocks[file.st_ino] = file.st_blocks
        return 512 * sum(blocks.values())

    def peak_bytes(self) -> int:
        return 1024 * int(Path(f"/proc/{self.pid}/status").read_text().partition("VmHWM:")[2].split()[0])


def report(name: str, ours: float, other: float, unit: str) -> None:
    print(f"| {name} | {ours:,.2f} {unit} | {other:,.2f} {unit} | {ours / other:.3f} |", flush=True)


class Trial:
    """The phases of the benchmark, over a loaded database."""

    def __init__(self, options: argparse.Namespace, postgres: Server, db: Connection, scratch: Path) -> None:
        self.options = options
        self.postgres = postgres
        self.db = db
        self.script = tpch_tables.load(db, options.scale, scratch)
        db.execute(BEAT)
        db.execute("SET max_parallel_workers_per_gather = 0; SET work_mem = '64MB'; SET jit = off")
        self.pipeline = Pipeline(postgres.url, scratch, options.memory)
        for name, query in (tpch_tables.queries() | {"pulse": PULSE}).items():
            self.pipeline.declare(name, query)

    def execute(self, statement: str) -> float:
        """Runs a statement in PostgreSQL, and returns its CPU seconds."""
        before = cpu_seconds(self.db.info.backend_pid)
        self.db.execute(statement.encode())
        return cpu_seconds(self.db.info.backend_pid) - before

    def writers(self, seconds: int, *flags: str) -> list[str | Path]:
        command = [self.postgres.pgbench, "--no-vacuum", "--client=2", f"--time={seconds}"]
        return [*command, "--file", self.script, *flags, self.postgres.url]

    def measure_writes(self, name: str, seconds: int, *flags: str) -> None:
        ours = self.pipeline.cpu_when_idle()
        theirs = cpu_seconds(self.postgres.pid)
        output_of(*self.writers(seconds, *flags))
        time.sleep(0.3)  # a session's time counts for the server's process once it has ended
        theirs = cpu_seconds(self.postgres.pid) - theirs
        report(name, self.pipeline.cpu_when_idle() - ours, theirs, "s")

    def measure_unread(self) -> None:
        before = cpu_seconds(self.pipeline.pid)
        theirs = self.execute("UPDATE lineitem SET l_comment = 'checked' WHERE l_orderkey % 10 = 1")
        self.pipeline.catch_up()
        report("unread", cpu_seconds(self.pipeline.pid) - before, theirs, "s")

    @contextlib.contextmanager
    def probing(self) -> Generator[list[float]]:
        """Runs the steady writers, and collects the seconds from commits until the view pulse shows them."""
        delays: list[float] = []
        command = self.writers(PATIENCE, f"--rate={self.options.rate}")
        with (
            connect(self.postgres.url) as db,
            connect(self.pipeline.url) as reader,
            subprocess.Popen(command, stdout=subprocess.DEVNULL) as pgbench,
        ):

            def probe() -> None:
                mark = value(db, "UPDATE beat SET n = n + 1 RETURNING n")
                start = time.monotonic()
                while value(reader, "SELECT n FROM pulse") < mark:
                    if time.monotonic() - start > PATIENCE:
                        raise Wrong(f"a commit is not visible after {PATIENCE} seconds")
                    time.sleep(max(0.001, (time.monotonic() - start) / 50))
                delays.append(time.monotonic() - start)

            try:
                with repeating(probe, lambda: random.uniform(0.02, 0.06)):
                    yield delays
                if pgbench.poll() is not None:
                    raise Wrong("pgbench has failed")
            finally:
                pgbench.terminate()

    def measure_adding(self, name: str, view: str, query: str, table: str = "") -> None:
        self.pipeline.catch_up()
        self.pipeline.declare(view, query, table)
        with self.probing() as delays:
            start = time.monotonic()
            output_of(TRIDENTD, "reload", self.pipeline.file, env=self.pipeline.environment)
            self.pipeline.catch_up(view)
            took = time.monotonic() - start
        report(name, max(delays), took, "s")

    def compare(self) -> None:
        """Compares every row of the views with what their queries return from the tables."""
        with connect(self.pipeline.url) as reader:
            for name, query in self.pipeline.views.items():
                got = collections.Counter(reader.execute(f"SELECT * FROM {name}".encode()).fetchall())
                want = collections.Counter(self.db.execute(query.encode()).fetchall())
                if got != want:
                    raise Wrong(f"{name} lacks {list(want - got)[:3]}, and should not have {list(got - want)[:3]}")

    def run(self) -> None:
        options = self.options
        pipeline = self.pipeline
        size = value(self.db, "SELECT pg_database_size(current_database())")
        refresh = sum(map(self.execute, pipeline.views.values()))
        print("| | tridentd | against | ratio |\n|---|---|---|---|")
        disk = [0]
        with contextlib.ExitStack() as stack:
            with repeating(lambda: disk.append(pipeline.disk_bytes()), lambda: 0.5):
                stack.enter_context(pipeline.running())
                report("load", pipeline.cpu_when_idle(), refresh, "s")
            report("disk", pipeline.disk_bytes() / MIB, size / MIB, "MiB")
            report("peak disk", max(disk) / MIB, size / MIB, "MiB")
            with self.probing() as delays:
                time.sleep(options.seconds)
            self.measure_writes("steady", options.seconds, f"--rate={options.rate}")
            self.measure_writes("burst", options.seconds // 2)
            self.measure_unread()
            self.measure_adding("adding a view", "added", ADDED_VIEW)
            self.db.execute(ADDED_ROWS)
            self.measure_adding("adding a table", "kinds", "SELECT kind, count(*) FROM notes GROUP BY 1", ADDED_TABLE)
            report("memory", pipeline.peak_bytes() / MIB, options.memory, "MiB")
        print(f"\nThe median delay at the steady rate is {1000 * statistics.median(delays):.1f} ms.", flush=True)
        with pipeline.running():
            self.compare()
        print("All results are right.")


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--scale", type=float, default=1, help="TPC-H's scale factor (default: 1)")
    parser.add_argument("--memory", type=int, default=1024, help="the pipeline's limit, in MiB (default: 1024)")
    parser.add_argument("--rate", type=int, default=100, help="steady transactions per second (default: 100)")
    parser.add_argument("--seconds", type=int, default=20, help="length of a phase with writers (default: 20)")
    options = parser.parse_args()
    if options.scale < 0.01 or options.rate < 10 or options.seconds < 2:
        parser.error("--scale must be at least 0.01, --rate at least 10, and --seconds at least 2")
    return options


def main() -> None:
    options = parse_options()
    with tempfile.TemporaryDirectory(prefix="tridentd-whole-") as temporary:
        scratch = Path(temporary)
        scratch.chmod(0o711)  # under root, the server runs as another user
        with server.started(scratch / "postgres") as postgres, connect(postgres.url) as db:
            Trial(options, postgres, db, scratch).run()


if __name__ == "__main__":
    try:
        main()
    except (Wrong, psycopg.Error, FileNotFoundError) as error:
        sys.exit(f"whole.py: {error}")
