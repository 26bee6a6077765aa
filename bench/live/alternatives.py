"""The ways to keep the benchmark's views up to date. Each is a context manager, inside which the views can be read."""

import contextlib
import json
import os
import subprocess
import threading
import time
from collections.abc import Callable, Generator
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager
from dataclasses import dataclass
from pathlib import Path
from typing import LiteralString

import psycopg

from server import Wrong, connect, output_of, value

TRIDENTD = os.environ.get("TRIDENTD", "tridentd")
PATIENCE = 120  # seconds, for anything that must happen eventually

VIEWS: dict[LiteralString, LiteralString] = {
    "balances": "SELECT aid, abalance, region FROM pgbench_accounts JOIN regions USING (bid) WHERE aid % 2 = 0",
    "audit": "SELECT bid, bbalance - total AS gap FROM pgbench_branches"
    " JOIN (SELECT bid, sum(abalance) AS total FROM pgbench_accounts GROUP BY bid) AS totals USING (bid)",
    "richest": "SELECT aid, abalance FROM pgbench_accounts ORDER BY abalance DESC, aid LIMIT 10",
}

TABLES = """
SET connections.postgres.url = '${DATABASE_URL}';
CREATE TABLE pgbench_accounts (aid int PRIMARY KEY, bid int, abalance int) WITH (connector = 'postgres');
CREATE TABLE pgbench_branches (bid int PRIMARY KEY, bbalance int) WITH (connector = 'postgres');
CREATE TABLE regions (bid int PRIMARY KEY, region text) WITH (connector = 'postgres');
"""

BY_BALANCE = "CREATE INDEX ON balances (abalance DESC);"

# The trigger has a short path for the usual change, as its author would give it.
TRIGGERS = f"""
CREATE TABLE balances AS {VIEWS["balances"]};
ALTER TABLE balances ADD PRIMARY KEY (aid);
{BY_BALANCE}

CREATE TABLE totals AS SELECT bid, sum(abalance) AS total, count(*) AS accounts FROM pgbench_accounts GROUP BY bid;
ALTER TABLE totals ADD PRIMARY KEY (bid);
CREATE VIEW audit AS SELECT bid, bbalance - total AS gap FROM pgbench_branches JOIN totals USING (bid)
    WHERE accounts > 0;

CREATE INDEX ON pgbench_accounts (abalance DESC, aid);
CREATE VIEW richest AS {VIEWS["richest"]};

CREATE FUNCTION maintain() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    IF TG_OP = 'UPDATE' AND (NEW.aid, NEW.bid) = (OLD.aid, OLD.bid) THEN
        UPDATE totals SET total = total + NEW.abalance - OLD.abalance WHERE bid = NEW.bid;
        IF NEW.aid % 2 = 0 THEN
            UPDATE balances SET abalance = NEW.abalance WHERE aid = NEW.aid;
        END IF;
        RETURN NULL;
    END IF;
    IF TG_OP <> 'INSERT' THEN
        UPDATE totals SET total = total - OLD.abalance, accounts = accounts - 1 WHERE bid = OLD.bid;
        DELETE FROM balances WHERE aid = OLD.aid;
    END IF;
    IF TG_OP <> 'DELETE' THEN
        INSERT INTO totals VALUES (NEW.bid, NEW.abalance, 1)
            ON CONFLICT (bid) DO UPDATE SET total = totals.total + NEW.abalance, accounts = totals.accounts + 1;
        INSERT INTO balances SELECT NEW.aid, NEW.abalance, region FROM regions WHERE bid = NEW.bid AND NEW.aid % 2 = 0;
    END IF;
    RETURN NULL;
END $$;
CREATE TRIGGER maintain AFTER INSERT OR UPDATE OR DELETE ON pgbench_accounts FOR EACH ROW EXECUTE FUNCTION maintain();
ANALYZE balances, totals;
"""


@dataclass
class Views:
    url: str | None  # where they are read, or None if there are none
    pid: int | None = None  # the process that maintains them, unless the server does


# An alternative takes the URL of the database and a scratch directory.
Alternative = Callable[[str, Path], AbstractContextManager[Views]]


@contextlib.contextmanager
def repeating(step: Callable[[], object], pause: Callable[[], float]) -> Generator[None]:
    """Calls step in another thread until the block ends, with pause() seconds in between, and raises its error."""
    stop = threading.Event()

    def repeat() -> None:
        while not stop.wait(pause()):
            step()

    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(repeat)
        try:
            yield
        finally:
            stop.set()
            running.result()


@contextlib.contextmanager
def no_views(url: str, scratch: Path) -> Generator[Views]:
    yield Views(None)


@contextlib.contextmanager
def triggers(url: str, scratch: Path) -> Generator[Views]:
    with connect(url) as db:
        db.execute(TRIGGERS)
    yield Views(url)


def refreshing(option: LiteralString) -> Alternative:
    """Returns the alternative that runs REFRESH MATERIALIZED VIEW with an option, over and over."""

    @contextlib.contextmanager
    def alternative(url: str, scratch: Path) -> Generator[Views]:
        with connect(url) as db:
            for name, query in VIEWS.items():
                db.execute(f"CREATE MATERIALIZED VIEW {name} AS {query}")
            db.execute("CREATE UNIQUE INDEX ON balances (aid); CREATE UNIQUE INDEX ON audit (bid)")
            db.execute(f"CREATE UNIQUE INDEX ON richest (aid); {BY_BALANCE} ANALYZE balances, audit, richest")
            db.isolation_level = psycopg.IsolationLevel.REPEATABLE_READ  # the views agree with each other

            def refresh() -> None:
                with db.transaction():
                    for name in VIEWS:
                        db.execute(f"REFRESH MATERIALIZED VIEW {option} {name}")

            with repeating(refresh, lambda: 0):
                yield Views(url)

    return alternative


def readable(process: subprocess.Popen[bytes], log: Path, query: LiteralString, patience: float = PATIENCE) -> str:
    """Waits until a run of tridentd has loaded the tables that a query reads, and returns the URL of its views."""
    deadline, cause = time.monotonic() + patience, "it does not listen"
    while process.poll() is None and time.monotonic() < deadline:
        time.sleep(0.05 * patience / PATIENCE)  # the polls must not add to the cost of a long load
        entries = [json.loads(line) for line in log.read_text().split("\n")[:-1] if line.startswith("{")]
        addresses = [entry["address"] for entry in entries if entry["@message"] == "serving PostgreSQL's clients"]
        if not addresses:
            continue
        url = f"postgres://reader@{addresses[0]}/bank"
        try:
            with connect(url) as db:
                value(db, query)
        except psycopg.Error as error:  # it is starting or loading
            cause = str(error)
        else:
            return url
    raise Wrong(f"tridentd cannot be read: {cause}\n{log.read_text()[-2000:]}")


@contextlib.contextmanager
def tridentd(url: str, scratch: Path) -> Generator[Views]:
    file, log = scratch / "bank.sql", scratch / "tridentd.log"
    views = "".join(f"CREATE MATERIALIZED VIEW {name} AS {query};\n" for name, query in VIEWS.items())
    file.write_text(TABLES + views + BY_BALANCE)
    environment = os.environ | {"DATABASE_URL": url, "TRIDENTD_DATA_DIR": str(scratch / "tridentd-data")}
    command = [TRIDENTD, "run", file, "--listen=127.0.0.1:0", "--pg-listen=127.0.0.1:0", "--log-format=json"]
    with log.open("w") as out, subprocess.Popen(command, env=environment, stdout=out, stderr=out) as process:
        try:
            yield Views(readable(process, log, "SELECT count(*) FROM audit"), process.pid)
        finally:
            process.terminate()
    if process.returncode:
        raise Wrong(f"tridentd exited with {process.returncode}: {log.read_text()[-2000:]}")
    output_of(TRIDENTD, "detach", file, env=environment)  # a database with a slot cannot be dropped


ALTERNATIVES: dict[str, Alternative] = {
    "none": no_views,
    "tridentd": tridentd,
    "triggers": triggers,
    "refresh": refreshing(""),
    "concurrently": refreshing("CONCURRENTLY"),
}
