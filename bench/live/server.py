"""A throwaway PostgreSQL, the pgbench that writes to it, and the CPU time of its processes."""

import contextlib
import os
import shutil
import subprocess
from collections.abc import Generator
from pathlib import Path
from typing import Any, LiteralString
from urllib.parse import urlsplit

import psycopg

SCRIPT = Path(__file__).resolve().parents[2] / "scripts" / "servers" / "postgres.sh"

Connection = psycopg.Connection[tuple[Any, ...]]


class Wrong(Exception):
    """A program has failed, or a result differs from PostgreSQL's."""


def connect(url: str) -> Connection:
    return psycopg.connect(url, autocommit=True)


def value(db: Connection, query: LiteralString) -> Any:  # noqa: ANN401
    """Returns the first column of a query's only row."""
    rows = db.execute(query, prepare=True).fetchall()
    if len(rows) != 1:
        raise Wrong(f"{query} has returned {len(rows)} rows instead of one")
    return rows[0][0]


def output_of(*command: str | Path, env: dict[str, str] | None = None) -> str:
    done = subprocess.run(command, env=env, capture_output=True, text=True, check=False)
    if done.returncode:
        report = done.stderr or done.stdout
        raise Wrong(f"{Path(command[0]).name} exited with {done.returncode}: {report.strip()[-2000:]}")
    return done.stdout.strip()


def cpu_seconds(pid: int) -> float:
    """Returns the CPU time of a process and of its children that have ended, or 0 if it has ended itself."""
    try:
        fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    except (FileNotFoundError, ProcessLookupError):
        return 0
    return sum(map(int, fields[11:15])) / os.sysconf("SC_CLK_TCK")


class Server:
    def __init__(self, directory: Path) -> None:
        self.url = output_of(SCRIPT, "address", "--dir", directory)
        self.pid = int((directory / "data" / "postmaster.pid").read_text().split()[0])
        self.admin = connect(self.url)
        programs = value(self.admin, "SELECT setting FROM pg_config WHERE name = 'BINDIR'")
        pgbench = shutil.which("pgbench", path=programs) or shutil.which("pgbench")
        if pgbench is None:
            raise Wrong(f"pgbench is neither in {programs} nor in PATH; install it")
        self.pgbench = pgbench

    @contextlib.contextmanager
    def database(self, scale: int) -> Generator[str]:
        """Yields the URL of a new database with pgbench's tables."""
        self.admin.execute("CHECKPOINT")  # so that no alternative pays for what the previous one has written
        self.admin.execute("CREATE DATABASE bank")
        url = urlsplit(self.url)._replace(path="/bank").geturl()
        output_of(self.pgbench, "--initialize", "--quiet", f"--scale={scale}", url)
        yield url
        self.admin.execute("DROP DATABASE bank WITH (FORCE)")

    def cpu(self) -> tuple[float, float]:
        """Returns the CPU seconds of pgbench's sessions, and those of the rest of the server."""
        processes = self.admin.execute("SELECT pid, application_name = 'pgbench' FROM pg_stat_activity").fetchall()
        writers = sum(cpu_seconds(pid) for pid, writes in processes if writes)
        others = sum(cpu_seconds(pid) for pid, writes in processes if not writes)
        return writers, others + cpu_seconds(self.pid)


@contextlib.contextmanager
def started(directory: Path) -> Generator[Server]:
    """Starts a server on a free port of 127.0.0.1, and removes it afterwards."""
    settings = ["--set", "wal_level=logical", "--set", "shared_buffers=512MB"]
    try:
        output_of(SCRIPT, "start", "--port", "auto", "--dir", directory, *settings)
        server = Server(directory)
        with server.admin:
            yield server
    finally:
        output_of(SCRIPT, "clean", "--dir", directory)
