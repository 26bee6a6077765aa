import assert from "node:assert/strict";
import { test } from "node:test";
import type { Catalog, Graph, Relation } from "../src/api/schema";
import { usagesOf } from "../src/lib/usage";

const relation = (name: string, kind: Relation["kind"], ...reads: string[]): Relation => ({
  name,
  kind,
  reads,
  line: 1,
  columns: [],
  stored: kind !== "view",
});

/** Each operator has one state of its own name, and as many bytes as it has percent of the time. */
const operators: [name: string, cost: number, ...serves: string[]][] = [
  ["t", 10, "t"],
  ["join", 40, "a", "b", "top"],
  ["a", 20, "a"],
  ["b", 5, "b"],
  ["top", 15, "top"],
];

const catalog: Catalog = {
  file: "shop.sql",
  relations: [
    relation("t", "table"),
    relation("a", "materialized view", "t"),
    relation("b", "materialized view", "t"),
    relation("plain", "view", "a"),
    relation("top", "materialized view", "plain"),
  ],
  operators: operators.map(([name, , ...serves]) => ({ name, role: "", states: [name], serves })),
};

const node = (kind: "source" | "operator" | "state", name: string, busy: number, bytes?: number) => ({
  ...{ id: `${kind}:${name}`, kind, name, busy, bytes },
  ...{ detail: "", rows: 0, rows_per_second: 0, seconds: 0 },
});

const graph: Graph = {
  nodes: [
    node("source", "t", 10),
    ...operators.flatMap(([name, cost]) => [node("operator", name, cost), node("state", name, 0, cost)]),
  ],
  edges: operators.map(([name]) => ({ from: `operator:${name}`, to: `state:${name}`, rows: 0, rows_per_second: 0 })),
};

test("views that share an operator divide its cost, and a view that reads them has none of it", () => {
  assert.deepEqual(
    usagesOf(graph, catalog).map((u) => [u.relation.name, Math.round(100 * u.share), u.bytes]),
    [
      ["t", 20, 10],
      ["a", 40, 40],
      ["b", 25, 25],
      ["plain", 0, 0],
      ["top", 15, 15],
    ],
  );
});
