"""TPC-H's tables in PostgreSQL, its queries, and a transaction that changes them."""

from pathlib import Path

import duckdb

from server import Connection, output_of, value

QUERIES = Path(__file__).resolve().parents[1] / "tpch" / "queries"

KEYS = {
    "region": "r_regionkey",
    "nation": "n_nationkey",
    "supplier": "s_suppkey",
    "customer": "c_custkey",
    "part": "p_partkey",
    "partsupp": "ps_partkey, ps_suppkey",
    "orders": "o_orderkey",
    "lineitem": "l_orderkey, l_linenumber",
}

# Without these indexes, PostgreSQL takes hours for some of the queries.
INDEXES = """
CREATE INDEX ON lineitem (l_partkey, l_suppkey);
CREATE INDEX ON lineitem (l_suppkey);
CREATE INDEX ON orders (o_custkey);
CREATE INDEX ON partsupp (ps_suppkey);
"""

# A script for pgbench that removes an order with its items, and places it again under a new key.
MOVE_ORDER = """\\set k random(1, {top})
BEGIN;
SELECT o_orderkey AS old, nextval('keys') AS new FROM orders WHERE o_orderkey >= :k
    ORDER BY 1 LIMIT 1 FOR UPDATE SKIP LOCKED \\gset
WITH o AS (DELETE FROM orders WHERE o_orderkey = :old RETURNING *)
    INSERT INTO orders SELECT :new, {orders} FROM o;
WITH l AS (DELETE FROM lineitem WHERE l_orderkey = :old RETURNING *)
    INSERT INTO lineitem SELECT :new, {lineitem} FROM l;
END;
"""


def queries() -> dict[str, str]:
    return {file.stem: file.read_text().strip() for file in sorted(QUERIES.glob("q*.sql"))}


def load(db: Connection, scale: float, scratch: Path) -> Path:
    """Creates and fills the tables, and returns the writers' script."""
    output_of("tpchgen-cli", "parquet", "-s", str(scale), "--output-dir", scratch)
    duckdb.sql("SET enable_progress_bar = false")
    text = scratch / "rows.csv"
    other_columns: dict[str, str] = {}
    for table, key in KEYS.items():
        rows = duckdb.read_parquet(str(scratch / f"{table}.parquet"))
        rows.write_csv(str(text), header=False)
        columns = ", ".join(f"{name} {kind} NOT NULL" for name, kind in zip(rows.columns, rows.types, strict=True))
        db.execute(f"CREATE TABLE {table} ({columns})".encode())
        with text.open("rb") as file, db.cursor().copy(f"COPY {table} FROM STDIN (FORMAT csv)".encode()) as copy:
            while block := file.read(1 << 20):
                copy.write(block)
        db.execute(f"ALTER TABLE {table} ADD PRIMARY KEY ({key})".encode())
        other_columns[table] = ", ".join(rows.columns[1:])
    text.unlink()
    db.execute(INDEXES)
    db.execute("CREATE SEQUENCE keys START 1000000000")
    db.execute("VACUUM ANALYZE")
    script = scratch / "move_order.sql"
    script.write_text(MOVE_ORDER.format(top=value(db, "SELECT max(o_orderkey) FROM orders"), **other_columns))
    return script
