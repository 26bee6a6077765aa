"""Runs the requests of package icebergtest: one JSON object on each line of standard input."""

import contextlib
import datetime
import io
import json
import math
import sys
import traceback

from pyiceberg.catalog import load_catalog


def plain(value):
    """Converts a value from Arrow to one that JSON can hold exactly."""
    match value:
        case float() if not math.isfinite(value):
            return str(value)
        case None | bool() | int() | float() | str():
            return value
        case bytes():
            return value.hex()
        case datetime.date() | datetime.time():
            return value.isoformat()
        case dict():
            return {name: plain(member) for name, member in value.items()}
        case list() | tuple():
            return [plain(element) for element in value]
    return str(value)


def print_rows(table, row_filter):
    for row in table.scan(row_filter=row_filter or "true").to_arrow().to_pylist():
        print(json.dumps(plain(row), separators=(",", ":"), ensure_ascii=False))


for line in sys.stdin:
    request = json.loads(line)
    output = io.StringIO()
    error = ""
    try:
        with contextlib.redirect_stdout(output), load_catalog("default", **request["Catalog"]) as catalog:
            exec(request["Code"], {"catalog": catalog, "print_rows": print_rows})
    except Exception:
        error = traceback.format_exc()
    print("\nanswer " + json.dumps({"Output": output.getvalue(), "Error": error}), flush=True)
