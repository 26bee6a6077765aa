"""Generates orders, and sends them to Kafka."""

import contextlib
import datetime
import itertools
import json
import random
import threading
import time
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

PARTITIONS = 4
RATE = 2000  # orders in a second of live input


class Order(NamedTuple):
    id: int
    seq: int  # differs for each version of an order
    customer: int
    cents: int
    millis: int

    def json(self) -> str:
        at = datetime.datetime.fromtimestamp(self.millis / 1000, datetime.UTC).isoformat(timespec="milliseconds")
        return (
            f'{{"id":{self.id},"seq":{self.seq},"customer":"customer-{self.customer}",'
            f'"amount":{self.cents // 100}.{self.cents % 100:02},"ts":"{at.removesuffix("+00:00")}Z"}}'
        )


class Totals(NamedTuple):
    """What the rows of a table must add up to."""

    rows: int
    seq: int
    cents: int


class Topic:
    """A new topic, and the last version of each order in it."""

    def __init__(self, brokers: str, name: str) -> None:
        self.brokers, self.name = brokers, name
        admin = AdminClient({"bootstrap.servers": brokers})
        admin.create_topics([NewTopic(name, PARTITIONS)])[name].result()
        self.producer = Producer({"bootstrap.servers": brokers, "enable.idempotence": True, "linger.ms": 2})
        self.random = random.Random(1)
        self.seq = itertools.count()
        self.latest: dict[int, Order] = {}

    def order(self, key: int) -> Order:
        draw = self.random.randrange
        return Order(key, next(self.seq), draw(50_000), draw(100_000), time.time_ns() // 10**6)

    def produce(self, order: Order) -> None:
        self.latest[order.id] = order
        while True:
            try:
                self.producer.produce(self.name, order.json(), partition=order.id % PARTITIONS)
                return
            except BufferError:
                self.producer.poll(0.1)

    def send(self, orders: Iterable[Order]) -> None:
        for order in orders:
            self.produce(order)
        self.producer.flush()

    def insert(self, count: int) -> None:
        self.send(map(self.order, range(count)))

    def update(self, count: int) -> None:
        keys = len(self.latest)
        self.send(self.order(self.random.randrange(keys)) for _ in range(count))

    def totals(self) -> Totals:
        orders = self.latest.values()
        return Totals(len(orders), sum(o.seq for o in orders), sum(o.cents for o in orders))

    @contextlib.contextmanager
    def live(self) -> Iterator[None]:
        """Sends new orders at a steady rate until the end of a with block."""
        done = threading.Event()

        def feed() -> None:
            began = time.monotonic()
            while not done.wait(0.005):
                for key in range(len(self.latest), int((time.monotonic() - began) * RATE)):
                    self.produce(self.order(key))
                self.producer.poll(0)

        thread = threading.Thread(target=feed)
        thread.start()
        try:
            yield
        finally:
            done.set()
            thread.join()
            self.producer.flush()

    def delays(self, warm_up: float, seconds: float) -> list[float]:
        """Returns the ages in milliseconds at which committed orders arrive, during some seconds after a warm-up."""
        consumer = Consumer({"bootstrap.servers": self.brokers, "group.id": "delays", "enable.auto.commit": False})
        consumer.assign([TopicPartition(self.name, p, 0) for p in range(PARTITIONS)])
        start = time.time() + warm_up
        ages = []
        while time.time() < start + seconds:
            record = consumer.poll(0.1)
            now = time.time()
            value = record and record.value()
            if value and now > start:
                ages.append((now - datetime.datetime.fromisoformat(json.loads(value)["ts"]).timestamp()) * 1000)
        consumer.close()
        return ages
