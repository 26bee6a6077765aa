#!/usr/bin/env python3
"""Runs Alembic and dbt while an application writes, and reads every followed view. See README.md."""

import argparse
import collections
import contextlib
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Generator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import psycopg
from psycopg import errors, sql

import server
from alternatives import PATIENCE, TRIDENTD, readable, repeating
from deployment_steps import BALANCED, PURCHASES, SCHEMA, TOOLS, UNTOUCHED, VISIT, Step
from server import Connection, Server, Wrong, connect, output_of, value

PAUSE = 0.05  # seconds between two rounds of a writer or a reader
UNSETTLED = "SELECT name, status, cause FROM tridentd.views WHERE status <> 'current'"


@dataclass
class Figures:
    """What the readers have seen during one step."""

    reads: int = 0
    absent: int = 0  # failed reads of the views that the step drops
    longest_wait: float = 0  # of the untouched view under read_after, in seconds
    failures: collections.Counter[str] = field(default_factory=collections.Counter)


def rows_of(db: Connection, view: str) -> list[tuple[Any, ...]]:
    # A prepared statement would fail when a column gets another type, as it does in PostgreSQL.
    return db.execute(sql.SQL("TABLE {}").format(sql.Identifier("reports", view)), prepare=False).fetchall()


def views_of(db: Connection) -> list[str]:
    return [name for (name,) in db.execute("SELECT viewname FROM pg_views WHERE schemaname = 'reports'")]


def purchase(db: Connection) -> None:
    for statement in PURCHASES:
        with contextlib.suppress(errors.UndefinedTable, errors.UndefinedColumn):
            db.execute(statement, prepare=False)
            return
    raise Wrong("no statement of the writer fits the schema")


def read_all(reader: Connection, views: list[str], step: Step, figures: Figures) -> None:
    for view in views:
        figures.reads += 1
        try:
            rows = rows_of(reader, view)
        except psycopg.Error as error:
            if view in step.drops:
                figures.absent += 1
            else:
                figures.failures[f"{view}: {error}"] += 1
            continue
        if not rows or (view == BALANCED and rows != [(0,)]):
            figures.failures[f"{view} has rows that it never had in the database: {rows}"] += 1


def read_own_write(db: Connection, reader: Connection, figures: Figures) -> None:
    db.execute(VISIT)
    asked = time.monotonic()
    try:
        rows = rows_of(reader, UNTOUCHED)
    except psycopg.Error as error:
        figures.failures[f"{UNTOUCHED} under read_after: {error}"] += 1
        return
    figures.longest_wait = max(figures.longest_wait, time.monotonic() - asked)
    if sorted(rows) != sorted(rows_of(db, UNTOUCHED)):
        figures.failures[f"{UNTOUCHED} lacks a write under read_after"] += 1


def waiting_reader(url: str) -> Connection:
    reader = connect(url)
    reader.execute("SET tridentd.read_after = 'now'")
    return reader


def settle(reader: Connection) -> None:
    """Waits until all views are current."""
    deadline = time.monotonic() + PATIENCE
    while unsettled := reader.execute(UNSETTLED).fetchall():
        if time.monotonic() > deadline:
            raise Wrong(f"after {PATIENCE} seconds, some views are not current: {unsettled}")
        time.sleep(0.5)


def compare(db: Connection, reader: Connection) -> None:
    """Compares the list of the views, and all their rows, with PostgreSQL's."""
    views = views_of(db)
    for view in views:
        got, want = collections.Counter(rows_of(reader, view)), collections.Counter(rows_of(db, view))
        if got != want:
            raise Wrong(f"{view} lacks {list(want - got)[:3]}, and should not have {list(got - want)[:3]}")
    listed = value(reader, "SELECT array_agg(name) FROM tridentd.views")
    if set(listed) != {f"reports.{view}" for view in views}:
        raise Wrong(f"the database has the views {views}, and the pipeline {listed}")


def deploy(step: Step, url: str, views_url: str, seconds: float) -> Figures:
    figures = Figures()
    with (
        connect(url) as db,
        connect(url) as buyer,
        connect(views_url) as plain,
        waiting_reader(views_url) as waiting,
        waiting_reader(views_url) as judge,
    ):
        views = views_of(db)
        read_own_write(db, waiting, figures)
        with repeating(lambda: read_all(plain, views, step, figures), lambda: PAUSE):
            with (
                repeating(lambda: purchase(buyer), lambda: PAUSE),
                repeating(lambda: read_own_write(db, waiting, figures), lambda: PAUSE),
            ):
                step.run()
                time.sleep(seconds)
                settle(judge)
            compare(db, judge)
    return figures


@contextlib.contextmanager
def following(url: str, scratch: Path, log: Path) -> Generator[str]:
    """Runs the file that init writes, and yields the URL of its views."""
    file = scratch / "shop.sql"
    env = os.environ | {"DATABASE_URL": url, "TRIDENTD_DATA_DIR": str(scratch / "tridentd-data")}
    output_of(TRIDENTD, "init", "--sql", url, "--views=reports.*", "--follow", "-o", file)
    command = [TRIDENTD, "run", file, "--listen=127.0.0.1:0", "--pg-listen=127.0.0.1:0", "--log-format=json"]
    with log.open("w") as out, subprocess.Popen(command, env=env, stdout=out, stderr=out) as process:
        try:
            yield readable(process, log, "TABLE reports.audit")
        finally:
            process.terminate()
    if process.returncode:
        raise Wrong(f"tridentd exited with {process.returncode}: {log.read_text()[-2000:]}")
    output_of(TRIDENTD, "replay", file, "--verify", env=env)


def check(tool: str, options: argparse.Namespace, postgres: Server, scratch: Path) -> list[str]:
    """Prints a row for each step of a tool, and returns the failures."""
    scratch.mkdir()
    postgres.admin.execute(sql.SQL("CREATE DATABASE {}").format(sql.Identifier(tool)))
    url = urlsplit(postgres.url)._replace(path=f"/{tool}").geturl()
    with connect(url) as db:
        db.execute(SCHEMA)
    failures = []
    with following(url, scratch, (options.logs or scratch) / f"{tool}.log") as views_url:
        for step in TOOLS[tool](url, scratch):
            f = deploy(step, url, views_url, options.seconds)
            name = f"{tool}: {step.name}"
            print(f"| {name} | {f.reads} | {f.failures.total()} | {f.absent} | {f.longest_wait:.2f} |", flush=True)
            failures += [f"{name}: {count} times {text}" for text, count in f.failures.most_common(5)]
            if options.max_wait and f.longest_wait > options.max_wait:
                failures.append(f"{name}: {UNTOUCHED} took {f.longest_wait:.2f} s under read_after")
    return failures


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", choices=TOOLS, help="run only this tool")
    parser.add_argument("--seconds", type=float, default=12, help="the least time after each step (default: 12)")
    parser.add_argument("--max-wait", type=float, help="fail if the untouched view takes more seconds under read_after")
    parser.add_argument("--logs", type=Path, help="keep tridentd's logs in this existing directory")
    return parser.parse_args()


def main() -> None:
    options = parse_options()
    failures = []
    print("| step | plain reads | failures | errors of dropped views | longest `read_after`, s |")
    print("|---|--:|--:|--:|--:|")
    with tempfile.TemporaryDirectory(prefix="tridentd-deployments-") as temporary:
        scratch = Path(temporary)
        scratch.chmod(0o711)  # under root, the server runs as another user
        with server.started(scratch / "postgres") as postgres:
            for tool in [options.only] if options.only else TOOLS:
                failures += check(tool, options, postgres, scratch / tool)
    if failures:
        raise Wrong("readers were interrupted:\n" + "\n".join(failures))
    print("\nAll results are right.")


if __name__ == "__main__":
    try:
        main()
    except (Wrong, psycopg.Error, FileNotFoundError) as error:
        sys.exit(f"deployments.py: {error}")
