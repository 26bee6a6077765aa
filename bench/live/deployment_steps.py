"""The application whose deployments deployments.py runs: its schema, its writes, and its steps in Alembic and dbt."""

import functools
import os
import shutil
from collections.abc import Callable, Collection
from dataclasses import dataclass
from pathlib import Path
from typing import LiteralString
from urllib.parse import urlsplit

from server import output_of

REVENUE = """CREATE VIEW reports.revenue AS
    SELECT region, sum(amount) AS total FROM orders JOIN customers c ON c.id = customer_id GROUP BY region"""
QUANTITIES = """CREATE VIEW reports.quantities AS
    SELECT customer_id, sum(quantity) AS items, max(quantity) AS most FROM orders GROUP BY customer_id"""

SCHEMA = f"""
CREATE TABLE customers (id int PRIMARY KEY, region text NOT NULL, spent bigint NOT NULL);
CREATE TABLE orders (
    id serial PRIMARY KEY, customer_id int NOT NULL, amount int NOT NULL,
    quantity int NOT NULL DEFAULT 1, status text NOT NULL DEFAULT 'new', coupon text DEFAULT 'none');
CREATE TABLE visits (id serial PRIMARY KEY, page int NOT NULL);
INSERT INTO orders (customer_id, amount) SELECT n % 100, n % 97 FROM generate_series(1, 5000) n;
INSERT INTO customers SELECT customer_id, 'r' || customer_id % 7, sum(amount) FROM orders GROUP BY customer_id;

CREATE SCHEMA reports;
{REVENUE};
{QUANTITIES};
CREATE VIEW reports.statuses AS SELECT status, count(*) AS orders FROM orders GROUP BY status;
CREATE VIEW reports.coupons AS SELECT coupon, count(*) AS orders FROM orders GROUP BY coupon;
CREATE VIEW reports.audit AS SELECT (SELECT sum(amount) FROM orders) - (SELECT sum(spent) FROM customers) AS gap;
CREATE VIEW reports.traffic AS SELECT page, count(*) AS visits FROM visits GROUP BY page;
"""

UNTOUCHED = "traffic"  # no step changes this view or its table
BALANCED = "audit"  # its only value is 0 after each transaction


def purchase(table: LiteralString, column: LiteralString) -> LiteralString:
    return f"""
        WITH new AS (INSERT INTO {table} (customer_id, {column}) VALUES (random() * 99, 7) RETURNING customer_id)
        UPDATE customers SET spent = spent + 7 FROM new WHERE id = customer_id"""


# The same write under each name that the migrations give its table and column.
PURCHASES = (purchase("orders", "amount"), purchase("orders", "price"), purchase("purchases", "price"))
VISIT = "INSERT INTO visits (page) VALUES (random() * 9)"


@dataclass
class Step:
    name: str
    run: Callable[[], object]
    drops: Collection[str] = ()  # the views that PostgreSQL itself lacks for a while, or from then on


def execute(statement: str) -> str:
    return f"op.execute({statement!r})"


# The body of each revision's function upgrade.
REVISIONS = {
    "add a column": ["op.add_column('orders', sa.Column('note', sa.String(10), server_default='a'))"],
    "add an index": ["op.create_index('by_customer', 'orders', ['customer_id'])"],
    "add a view": [execute("CREATE VIEW reports.notes AS SELECT note, count(*) FROM orders GROUP BY note")],
    "replace a view": [execute("DROP VIEW reports.revenue"), execute(REVENUE + " HAVING region <> 'r0'")],
    "widen an integer": [
        execute("DROP VIEW reports.quantities"),
        "op.alter_column('orders', 'quantity', type_=sa.BigInteger(), server_default='5000000000')",
        execute(QUANTITIES),
    ],
    "drop NOT NULL": ["op.alter_column('orders', 'status', nullable=True, server_default=None)"],
    "set NOT NULL": [
        "op.alter_column('orders', 'status', server_default='paid')",
        execute("UPDATE orders SET status = 'lost' WHERE status IS NULL"),
        "op.alter_column('orders', 'status', nullable=False)",
    ],
    "change the key": [
        "op.drop_constraint('orders_pkey', 'orders')",
        "op.create_primary_key('orders_pkey', 'orders', ['customer_id', 'id'])",
    ],
    "drop a view with its column": [execute("DROP VIEW reports.coupons"), "op.drop_column('orders', 'coupon')"],
    "rename a column": ["op.alter_column('orders', 'amount', new_column_name='price')"],
    "rename a table": ["op.rename_table('orders', 'purchases')"],
    "rename columns of two tables": [
        "op.alter_column('purchases', 'status', new_column_name='state')",
        "op.alter_column('customers', 'region', new_column_name='area')",
    ],
}
DROPPED_BY = {"drop a view with its column": ["coupons"]}


def alembic(url: str, scratch: Path) -> list[Step]:
    """Writes a project with Alembic's own template, and returns a step for each revision."""
    settings, scripts = scratch / "alembic.ini", scratch / "migrations"
    command = functools.partial(output_of, "alembic", "--config", settings)
    command("init", scripts)
    address = urlsplit(url)._replace(scheme="postgresql+psycopg").geturl()
    settings.write_text(settings.read_text().replace("driver://user:pass@localhost/dbname", address))
    steps = []
    previous = None
    for number, (name, body) in enumerate(REVISIONS.items()):
        revision = f"step{number:02}"
        lines = ["import sqlalchemy as sa", "from alembic import op"]
        lines += [f"revision = {revision!r}", f"down_revision = {previous!r}", "def upgrade():"]
        lines += [f"    {line}" for line in body]
        (scripts / "versions" / f"{revision}.py").write_text("\n".join(lines))
        steps.append(Step(name, functools.partial(command, "upgrade", revision), DROPPED_BY.get(name, ())))
        previous = revision
    return steps


def dbt(url: str, scratch: Path) -> list[Step]:
    """Returns several runs of the project in the directory dbt."""
    project = shutil.copytree(Path(__file__).parent / "dbt", scratch / "dbt")
    at = urlsplit(url)
    connection = {"HOST": at.hostname, "PORT": at.port, "USER": at.username, "PASSWORD": at.password}
    env = os.environ | {f"PG{name}": str(text) for name, text in connection.items()} | {"PGDATABASE": at.path[1:]}

    def run(*flags: str) -> Callable[[], str]:
        return lambda: output_of("dbt", "run", "--project-dir", project, "--profiles-dir", project, *flags, env=env)

    cascaded = ["spending", "by_segment"]  # dbt drops the old version of a model together with the views above it
    return [
        Step("first run", run()),
        Step("second run", run(), cascaded),
        Step("only the incremental model", run("--select", "history+")),
        Step("an edited model", run("--vars", "least: 5"), cascaded),
        Step("full refresh", run("--vars", "least: 5", "--full-refresh"), [*cascaded, "history_totals"]),
    ]


TOOLS = {"alembic": alembic, "dbt": dbt}
