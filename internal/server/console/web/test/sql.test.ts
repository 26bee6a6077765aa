import assert from "node:assert/strict";
import { test } from "node:test";
import { complete } from "../src/lib/complete";
import { dedented, isSortable, offsetOf, pathOf, psqlCommand, type Readable, sorted, spelled } from "../src/lib/sql";
import { isCode, tokensOf } from "../src/lib/tokens";

test("tokens cover a text, even one that is not finished", () => {
  const text = `SELECT o.order, 'it''s', E'\\'', $a$ $$ $a$, "a""b", 1.5e3, é /* ; */ -- '\n'open`;
  const tokens = tokensOf(text);
  assert.equal(tokens.map((t) => t.text).join(""), text);
  assert.equal(
    tokens.flatMap((t) => (isCode(t) && t.kind !== "symbol" ? t.kind : [])).join(" "),
    "keyword word word string string string quoted number word string",
  );
});

test("names are quoted only where they must be", () => {
  const names = ["orders", "sales.orders", "sales.Order Items", '"a.b"', "user", 'x."a""b"'];
  assert.deepEqual(
    names.map((name) => spelled(pathOf(name))),
    ["orders", "sales.orders", 'sales."Order Items"', '"a.b"', '"user"', 'x."a""b"'],
  );
});

const table = (name: string, ...columns: string[]): Readable => ({
  path: pathOf(name),
  kind: "table",
  columns: columns.map((column) => ({ name: column, type: "text" })),
});

const tables = [table("orders", "id", "amount", "user"), table("sales.items", "id", "unitPrice", "order_id")];

test("completion depends on the place of the caret", () => {
  for (const [text, ...expected] of [
    ["sel|", "SELECT"],
    ["SELECT * fr|", "FROM"],
    ["SELECT * FROM |", "orders", "sales.items"],
    ["SELECT * FROM it|", "sales.items"],
    ["SELECT * FROM orders, sales.|", "items"],
    ["SELECT i.| FROM orders o, sales.items AS i", "id", '"unitPrice"', "order_id"],
    ["SELECT u| FROM orders", '"user"'],
    ['SELECT "unit|', '"unitPrice"'],
    ["SELECT unitprice| FROM sales.items", '"unitPrice"'],
    ["SELECT * FROM orders WHERE cou|", "count("],
    ["SELECT * FROM sales.items ORDER BY pri|", '"unitPrice"'],
    // Enter must not replace an alias or a whole word.
    ["SELECT * FROM orders o|"],
    ["SELECT 1 AS am|"],
    ["SELECT * FROM orders|"],
    ["SELECT id| FROM sales.items"],
    ["SELECT 'am|"],
    ["SELECT -- am|"],
  ] as [string, ...string[]][]) {
    const { suggestions } = complete(text.replace("|", ""), text.indexOf("|"), tables);
    assert.deepEqual(
      suggestions.map((s) => s.text),
      expected,
      text,
    );
  }
});

test("a sorted query leaves out the semicolon and the comments around it", () => {
  assert.equal(
    sorted("-- a\nSELECT ';' -- b\nFROM t; -- c", { by: 2, descending: true }),
    "SELECT * FROM (SELECT ';' -- b\nFROM t) AS result ORDER BY 2 DESC NULLS LAST",
  );
  assert(!isSortable("/* */ Explain SELECT 1"));
});

test("a position counts characters", () => {
  const text = "SELECT\n'😀', nix";
  assert.equal(offsetOf(text, { line: 2, column: 6 }), text.indexOf("nix"));
  assert.equal(offsetOf(text, { line: 1, column: 1 }), 0);
});

test("a query loses the indentation of its file, and a string does not", () => {
  assert.equal(dedented("SELECT a,\n    b\n\n  FROM t"), "SELECT a,\n  b\n\nFROM t");
  assert.equal(dedented("SELECT 'a\n  b'"), "SELECT 'a\n  b'");
});

test("psql connects to the page's host if the daemon listens on all addresses", () => {
  assert.equal(psqlCommand("127.0.0.1:8543", "shop", "h"), "psql postgres://reader@127.0.0.1:8543/shop");
  assert.equal(psqlCommand("[::]:8543", "shop", "h"), "psql postgres://reader@h:8543/shop");
  assert.equal(psqlCommand("[::1]:8543", "a's", "h"), "psql 'postgres://reader@[::1]:8543/a%27s'");
});
