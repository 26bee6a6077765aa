"""Prints what psycopg reads from the database whose URL is the argument."""

import sys
from decimal import Decimal

import psycopg


def main(url: str) -> None:
    with psycopg.connect(url) as db:
        query = "SELECT id, customer, amount, at, tags FROM orders WHERE id = ANY(%s) AND amount > %s ORDER BY id"
        for binary in (False, True):
            rows = db.execute(query, [[1, 2, 7], Decimal("2.5")], binary=binary, prepare=binary)
            print([(c.name, c.type_code, c.scale) for c in rows.description or []], rows.fetchall())
        with db.cursor("pages") as pages:
            pages.execute("SELECT id, mood FROM orders ORDER BY id")
            print(pages.fetchmany(2), pages.fetchone())
        try:
            with db.transaction():
                db.execute("SELECT n / 0 FROM revenue")
        except psycopg.Error as error:
            print(error.sqlstate)
        with db.pipeline():
            results = [db.execute("SELECT total FROM revenue WHERE customer = %s", [c]) for c in ("c0", "c1")]
        print([r.fetchall() for r in results])
        with db.cursor().copy("COPY (SELECT id, amount FROM orders ORDER BY id LIMIT 2) TO STDOUT BINARY") as copy:
            copy.set_types(["int8", "numeric"])
            print(list(copy.rows()))


main(sys.argv[1])
