#!/usr/bin/env python3
"""Compares the Iceberg sinks of tridentd and Flink, from Kafka. See README.md."""

import argparse
import contextlib
import json
import shutil
import statistics
import subprocess
import tempfile
import time
import urllib.request
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import chdb

from engines import ROOT, TRIDENTD, Flink, Pipeline, cpu_of
from orders import Topic, Totals

WARM_UP_RECORDS = 200_000
SCANS = 7


@contextlib.contextmanager
def server(name: str, work: Path) -> Iterator[str]:
    """Runs a server of scripts/servers, and yields its address."""

    def call(*args: str) -> str:
        command = [ROOT / "scripts/servers" / f"{name}.sh", *args, "--dir", work / name]
        return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout.strip()

    try:
        call("start", "--port", "auto")
        yield call("address")
    finally:
        call("kill")


def report(what: str, ours: float, other: str, theirs: float, unit: str) -> None:
    print(f"{what}: {ours:.2f} {unit}, {other} {theirs:.2f} {unit}, ratio {ours / theirs:.2f}", flush=True)


class Benchmark:
    def __init__(self, args: argparse.Namespace, work: Path, brokers: str, catalog: str) -> None:
        self.args, self.work, self.brokers, self.catalog = args, work, brokers, catalog

    def load(self, table: str) -> Any:  # noqa: ANN401 (JSON)
        with urllib.request.urlopen(f"{self.catalog}/v1/namespaces/bench/tables/{table}") as answer:
            return json.load(answer)

    def scan(self, table: str) -> tuple[Totals, float]:
        """Reads all columns of a table in ClickHouse, and returns their totals and the CPU seconds."""
        root, file = self.load(table)["metadata-location"].removeprefix("file:").split("/metadata/")
        query = (
            "SELECT count(), sum(seq), toInt64(sum(amount) * 100), max(id), max(customer), max(ts) "
            f"FROM icebergLocal('/{root.lstrip('/')}', SETTINGS iceberg_metadata_file_path = 'metadata/{file}')"
        )
        before = time.process_time()
        row = str(chdb.query(query, "TSV")).split("\t")
        return Totals(*map(int, row[:3])), time.process_time() - before

    def check(self, table: str, topic: Topic) -> None:
        got = self.scan(table)[0]
        if got != topic.totals():
            raise SystemExit(f"table {table} has {got} instead of {topic.totals()}")

    def pipeline(self, name: str, topic: Topic, upsert: bool = False) -> Pipeline:
        pipeline = Pipeline(self.work, name, topic)
        pipeline.add_table(self.catalog, self.args.commit_every, upsert)
        return pipeline

    @contextlib.contextmanager
    def flink(self, name: str, upsert: bool, commit_every: float) -> Iterator[Flink]:
        """Yields a new JVM that has already run the same job on a small input."""
        few = Topic(self.brokers, f"{name}_warm_up")
        few.insert(min(WARM_UP_RECORDS, self.args.records))
        with contextlib.closing(Flink(self.work, self.catalog, commit_every)) as flink:
            flink.drain(few.name, few, upsert)
            yield flink

    def backlog(self, topic: Topic, upsert: bool) -> None:
        ours = self.pipeline(topic.name, topic, upsert).drain()
        self.check(topic.name, topic)
        # Flink commits only at the end. With a checkpoint near the end of a bounded input, its table has lacked rows.
        with self.flink(topic.name, upsert, commit_every=3600) as flink:
            theirs = flink.drain(f"{topic.name}_flink", topic, upsert)
        self.check(f"{topic.name}_flink", topic)
        report(f"CPU for a backlog of {topic.name}", ours, "Flink", theirs, "s")

    def appends(self) -> None:
        topic = Topic(self.brokers, "appends")
        topic.insert(self.args.records)
        self.backlog(topic, upsert=False)

    def upserts(self) -> None:
        topic = Topic(self.brokers, "upserts")
        topic.insert(self.args.keys)
        topic.update(self.args.records - self.args.keys)
        self.backlog(topic, upsert=True)

    def steady_cpu(self, process: subprocess.Popen, topic: Topic) -> float:
        """Returns the percentage of a core that a process uses for live input, over whole intervals."""
        seconds = self.args.intervals * self.args.commit_every
        with topic.live():
            time.sleep(self.args.commit_every / 2 + self.args.warm_up)
            before = cpu_of(process)
            time.sleep(seconds)
            return (cpu_of(process) - before) / seconds * 100

    def live(self) -> None:
        topic = Topic(self.brokers, "live")
        pipeline = self.pipeline("live", topic)
        with pipeline.running() as process:
            ours = self.steady_cpu(process, topic)
        pipeline.drain()
        self.check("live", topic)

        topic = Topic(self.brokers, "live_flink")
        with self.flink("live", upsert=False, commit_every=self.args.commit_every) as flink:
            flink.submit(topic.name, topic)
            theirs = self.steady_cpu(flink.jvm, topic)
        if self.scan(topic.name)[0].rows < topic.totals().rows / 4:
            raise SystemExit("Flink has not kept up")
        report("CPU for live appends", ours, "Flink", theirs, "% of a core")

    def last_write(self, table: str) -> int:
        """Returns the sequence number of the last snapshot that is not a compaction."""
        snapshots = self.load(table)["metadata"]["snapshots"]
        return max(s["sequence-number"] for s in snapshots if s["summary"]["operation"] != "replace")

    def reading(self) -> None:
        topic = Topic(self.brokers, "updated")
        topic.insert(self.args.keys)
        pipeline = Pipeline(self.work, "updated", topic)
        pipeline.add_table(self.catalog, commit_every=0.5, upsert=True)
        pipeline.drain()
        with pipeline.running() as process:
            for _ in range(self.args.commits):
                before = self.last_write("updated")
                topic.update(max(self.args.keys // 100, 1))
                while self.last_write("updated") == before:
                    cpu_of(process)  # it must still run
                    time.sleep(0.1)
        pipeline.drain()

        final = Topic(self.brokers, "fresh")
        final.send(topic.latest.values())
        self.pipeline("fresh", final).drain()
        self.check("updated", topic)
        self.check("fresh", topic)
        scans = [(self.scan("updated")[1], self.scan("fresh")[1]) for _ in range(SCANS)]
        updated, fresh = (statistics.median(times) * 1000 for times in zip(*scans, strict=True))
        report(f"ClickHouse's CPU after {self.args.commits} commits of upserts", updated, "fresh table", fresh, "ms")

    def median_delay(self, name: str, with_table: bool) -> float:
        topic, output = Topic(self.brokers, name), Topic(self.brokers, f"{name}_output")
        pipeline = self.pipeline(name, topic) if with_table else Pipeline(self.work, name, topic)
        pipeline.add_sink("copy", f"connector = 'kafka', topic = '{output.name}', format = 'json'")
        with pipeline.running(), topic.live():
            return statistics.median(output.delays(self.args.warm_up, self.args.intervals * self.args.commit_every))

    def delay(self) -> None:
        alone = self.median_delay("alone", with_table=False)
        beside = self.median_delay("beside", with_table=True)
        report("median delay of a Kafka sink beside an Iceberg sink", beside, "alone", alone, "ms")


PARTS = ("appends", "upserts", "live", "reading", "delay")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("parts", nargs="*", help=f"some of {', '.join(PARTS)}; all by default")
    parser.add_argument("--records", type=int, default=5_000_000, help="in each backlog (%(default)s)")
    parser.add_argument("--keys", type=int, default=1_000_000, help="of the upserts (%(default)s)")
    parser.add_argument("--commits", type=int, default=100, help="of upserts before the scan (%(default)s)")
    parser.add_argument("--commit-every", type=float, default=60, help="seconds, for both engines (%(default)s)")
    parser.add_argument("--intervals", type=int, default=2, help="of commits in a live run (%(default)s)")
    parser.add_argument("--warm-up", type=float, default=10, help="seconds before a live run counts (%(default)s)")
    parser.add_argument("--keep", type=Path, metavar="DIR", help="work in this new directory, and keep it")
    args = parser.parse_args()
    if not set(args.parts) <= set(PARTS):
        parser.error(f"the parts are {', '.join(PARTS)}")
    if args.keys > args.records:
        parser.error("--keys must not exceed --records")
    if not shutil.which(TRIDENTD):
        parser.error(f"{TRIDENTD} was not found: see README.md")

    with contextlib.ExitStack() as stack:
        work = (args.keep or Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="lake-")))).resolve()
        brokers = stack.enter_context(server("kafka", work))
        catalog = stack.enter_context(server("iceberg", work))
        benchmark = Benchmark(args, work, brokers, catalog)
        for part in args.parts or PARTS:
            getattr(benchmark, part)()


if __name__ == "__main__":
    main()
