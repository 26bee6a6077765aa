"""Writes a Parquet file with DuckDB.

Arguments: the file, and a JSON object with the DuckDB type of each column. Each line of the standard input is a row as a
JSON object, with the text of each value, or a list of these for an array.
"""

import json
import sys

import duckdb

path, types = sys.argv[1], json.loads(sys.argv[2])
db = duckdb.connect()
db.execute("CREATE TABLE t (" + ", ".join(f"{name} {kind}" for name, kind in types.items()) + ")")


def convert(text, kind):
    if isinstance(text, list):
        return [convert(element, kind.removesuffix("[]")) for element in text]
    return bytes.fromhex(text.removeprefix("\\x")) if kind == "BLOB" and text is not None else text


for line in sys.stdin:
    row = json.loads(line)
    db.execute(
        "INSERT INTO t VALUES (" + ", ".join(f"?::{kind}" for kind in types.values()) + ")",
        [convert(row[name], kind) for name, kind in types.items()],
    )
db.table("t").write_parquet(path)
