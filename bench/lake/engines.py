"""Runs tridentd and Flink from a topic into an Iceberg table."""

import contextlib
import json
import os
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path

from orders import Topic

ROOT = Path(__file__).resolve().parents[2]
TRIDENTD = os.environ.get("TRIDENTD", "tridentd")


def cpu_of(process: subprocess.Popen) -> float:
    """Returns the CPU seconds that a running process has used."""
    if process.poll() is not None:
        raise SystemExit(f"{process.args} has ended: see its log, with --keep")
    fields = Path(f"/proc/{process.pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


class Pipeline:
    """A pipeline of tridentd that reads a topic."""

    def __init__(self, work: Path, name: str, topic: Topic) -> None:
        self.name = name
        self.file = work / f"{name}.sql"
        self.command = [TRIDENTD, "run", self.file, "--data", work / "data", "--listen", "off"]
        self.file.write_text(
            f"SET connections.kafka.brokers = '{topic.brokers}';\n"
            "CREATE TABLE orders (id bigint, seq bigint, customer text, amount numeric(12,2), ts timestamptz)\n"
            f"  WITH (connector = 'kafka', topics = '{topic.name}', format = 'json');\n"
        )

    def add_sink(self, name: str, options: str) -> None:
        with self.file.open("a") as file:
            file.write(f"CREATE TABLE {name} WITH ({options}) AS SELECT * FROM orders;\n")

    def add_table(self, catalog: str, commit_every: float, upsert: bool = False) -> None:
        """Adds a sink into the table with the name of the pipeline."""
        options = (
            f"connector = 'iceberg', catalog = '{catalog}', table = 'bench.{self.name}', create_table = true, "
            f"commit_every = '{commit_every * 1000:.0f}ms'"
        )
        self.add_sink("lake", options + (", key = 'id'" if upsert else ""))

    def start(self, *flags: str) -> subprocess.Popen:
        with self.file.with_suffix(".log").open("a") as log:
            return subprocess.Popen([*self.command, *flags], stderr=log)

    def wait(self, process: subprocess.Popen) -> float:
        """Waits for the end of a run, and returns its CPU seconds."""
        _, status, usage = os.wait4(process.pid, 0)
        if status != 0:
            raise SystemExit(self.file.with_suffix(".log").read_text()[-4000:])
        return usage.ru_utime + usage.ru_stime

    def drain(self) -> float:
        return self.wait(self.start("--until", "caught-up"))

    @contextlib.contextmanager
    def running(self) -> Iterator[subprocess.Popen]:
        process = self.start()
        try:
            yield process
        finally:
            os.kill(process.pid, signal.SIGTERM)
        self.wait(process)


class Flink:
    """The JVM of bench/peers/flinkiceberg, which runs one job after another."""

    def __init__(self, work: Path, catalog: str, commit_every: float) -> None:
        self.catalog = catalog
        self.work = work / "flink"
        self.settings = {
            "execution.checkpointing.interval": f"{commit_every * 1000:.0f} ms",
            "state.backend.type": "hashmap",
            "table.exec.mini-batch.enabled": "false",
            "table.optimizer.agg-phase-strategy": "AUTO",
        }
        build = [ROOT / "bench/peers/build.sh", "flinkiceberg", work / "java"]
        classes = subprocess.run(build, stdout=subprocess.PIPE, text=True, check=True).stdout.strip()
        opens = [f"--add-opens=java.base/java.{package}=ALL-UNNAMED" for package in ("lang", "nio", "util")]
        java = ["java", "-Xmx4g", "-XX:+UseParallelGC", *opens, "-cp", classes]
        with (work / "flink.log").open("w") as log:
            self.jvm = subprocess.Popen(
                [*java, "Peer"],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=log,
                text=True,
            )

    def close(self) -> None:
        self.jvm.kill()
        self.jvm.wait()

    def submit(self, table: str, topic: Topic, upsert: bool = False, bounded: bool = False) -> None:
        columns = "id BIGINT NOT NULL, seq BIGINT, customer STRING, amount DECIMAL(12, 2), ts TIMESTAMP_LTZ(6)"
        key = ", PRIMARY KEY (id) NOT ENFORCED" if upsert else ""
        statements = f"""
            CREATE CATALOG lake WITH ('type' = 'iceberg', 'catalog-type' = 'rest', 'uri' = '{self.catalog}');
            CREATE DATABASE IF NOT EXISTS lake.bench;
            CREATE TABLE lake.bench.{table} ({columns}{key})
              WITH ('format-version' = '2', 'write.upsert.enabled' = '{str(upsert).lower()}');
            CREATE TABLE orders ({columns}) WITH (
              'connector' = 'kafka', 'properties.bootstrap.servers' = '{topic.brokers}', 'topic' = '{topic.name}',
              'properties.isolation.level' = 'read_committed', 'properties.max.poll.records' = '5000',
              'scan.startup.mode' = 'earliest-offset',
              'scan.bounded.mode' = '{"latest-offset" if bounded else "unbounded"}',
              'format' = 'json', 'json.timestamp-format.standard' = 'ISO-8601');
            INSERT INTO lake.bench.{table} SELECT * FROM orders"""
        job = {"work": str(self.work), "settings": self.settings, "statements": statements.split(";")}
        print(json.dumps(job), file=self.jvm.stdin, flush=True)

    def drain(self, table: str, topic: Topic, upsert: bool) -> float:
        """Writes a topic to a new table, and returns the CPU seconds."""
        before = cpu_of(self.jvm)
        self.submit(table, topic, upsert, bounded=True)
        answer = next((line for line in self.jvm.stdout or () if line.startswith("DONE")), "the JVM has ended")
        if answer.strip() != "DONE":
            raise SystemExit(f"Flink failed: {answer}")
        return cpu_of(self.jvm) - before
