"""Prints the tables of the example."""

import os

from pyiceberg.catalog import load_catalog

catalog = load_catalog(uri=f"sqlite:///{os.environ['LAKE']}/catalog.db")
for name in ("shop.orders", "shop.revenue"):
    rows = catalog.load_table(name).scan().to_arrow().to_pylist()
    lines = sorted(" ".join(map(str, row.values())) for row in rows)
    print(f"{name}: {', '.join(lines)}")
