import type { Catalog, Graph, Relation } from "../api/schema";
import { sum } from "./format";

export type GraphNode = Graph["nodes"][number];

/** A source or an operator, with the states that it writes. */
export interface Stage {
  node: GraphNode;
  states: GraphNode[];
  /** The estimated size of its states. */
  bytes: number;
  /** Its fraction of the time spent in all stages. */
  share: number;
  /** In SQL, what it does, such as "join". It is empty if it only stores or sends the rows of its owner. */
  role?: string;
  /** In SQL, the tables, views and sinks that are charged for it, in equal parts. */
  owners: string[];
}

/** What a table, a view or a sink processes, stores and costs. */
export interface Usage {
  relation: Relation;
  stages: Stage[];
  /** Records that a table reads or a sink writes, or changed rows of a view, per second. A plain view has none. */
  rate?: number;
  /** The estimated number of rows that it stores. */
  rows?: number;
  /** Its part of the size and the time of its stages. */
  bytes: number;
  share: number;
  /** Its part of their processor time since batches began to run, in seconds. */
  seconds: number;
  /** How much of its size and its processor time comes from stages that have other owners too. */
  shared?: { bytes: number; seconds: number; others: string[] };
}

/** The nodes that can be reached from one node, which is not among them unless there is a cycle. */
export function reachable(start: string, next: (id: string) => string[]): Set<string> {
  const found = new Set(next(start));
  for (const id of found) for (const further of next(id)) found.add(further);
  return found;
}

/**
 * Returns a function that selects the owners of an operator among the relations that need it. A view that reads another
 * view needs all operators of that view, but is not the reason why they run.
 */
function ownership({ relations }: Catalog): (serves: string[]) => string[] {
  const reads = new Map(relations.map((r) => [r.name, r.reads]));
  const upstream = new Map(relations.map((r) => [r.name, reachable(r.name, (name) => reads.get(name) ?? [])]));
  return (serves) => serves.filter((name) => !serves.some((other) => upstream.get(name)?.has(other)));
}

/** The sources and operators of a graph, in its order. */
export function stagesOf({ nodes, edges }: Graph, catalog: Catalog): Stage[] {
  const busy = sum(nodes, (n) => n.busy);
  const states = new Map(nodes.filter((n) => n.kind === "state").map((n) => [n.id, n]));
  const ownersAmong = ownership(catalog);
  return nodes
    .filter((node) => node.kind === "source" || node.kind === "operator")
    .map((node) => {
      const own = edges.flatMap((edge) => (edge.from === node.id && states.get(edge.to)) || []);
      const stage = { node, states: own, bytes: sum(own, (s) => s.bytes ?? 0), share: node.busy / busy || 0 };
      if (node.kind === "source") return { ...stage, owners: catalog.file ? [node.name] : [] };
      const operator = catalog.operators.find((o) => node.id === `operator:${o.name}`);
      return { ...stage, role: operator?.role, owners: ownersAmong(operator?.serves ?? []) };
    });
}

/** One owner's part of some stages. */
const partOf = (stages: Stage[]) => ({
  bytes: sum(stages, (stage) => stage.bytes / stage.owners.length),
  seconds: sum(stages, (stage) => (stage.node.stats?.processor_seconds ?? 0) / stage.owners.length),
});

/** The usage of each relation, in the order of the file. */
export function usagesOf(graph: Graph, catalog: Catalog): Usage[] {
  const all = stagesOf(graph, catalog);
  const nodes = new Map(graph.nodes.map((n) => [n.id, n]));
  return catalog.relations.map((relation) => {
    const { name, kind } = relation;
    const stages = all.filter((stage) => stage.owners.includes(name));
    const state = relation.stored ? nodes.get(`state:${name}`) : undefined;
    const counted =
      kind === "table" ? nodes.get(`source:${name}`) : kind === "sink" ? nodes.get(`sink:${name}`) : state;
    const shared = stages.filter((stage) => stage.owners.length > 1);
    const others = [...new Set(shared.flatMap((stage) => stage.owners))].filter((owner) => owner !== name);
    return {
      relation,
      stages,
      rate: counted?.rows_per_second,
      rows: state?.keys,
      ...partOf(stages),
      shared: shared.length > 0 ? { ...partOf(shared), others } : undefined,
      share: sum(stages, (stage) => stage.share / stage.owners.length),
    };
  });
}

/** The item that takes the most time, unless none takes any. */
export const busiestOf = <T extends { share: number }>(items: T[]): T | undefined =>
  items.reduce<T | undefined>((best, item) => (item.share > (best?.share ?? 0) ? item : best), undefined);

/** Says what a state of an operator in SQL is for, as in "GROUP BY in revenue". */
export function purposeOf(state: string, catalog: Catalog): string | undefined {
  const operator = catalog.operators.find((o) => o.states.includes(state));
  if (!operator || catalog.relations.some((r) => r.name === state)) return undefined;
  return `${operator.role || "bookkeeping"} in ${ownership(catalog)(operator.serves).join(", ")}`;
}
