import type { Status } from "../api/schema";
import { bytes, percent, perSecond, plural, sum } from "../lib/format";
import { href } from "../lib/route";
import { busiestOf, reachable, type Usage } from "../lib/usage";
import { Diagram, type DiagramEdge, type DiagramNode } from "../ui/Diagram";
import { connectorName, hasFailed, isTimed, LOOKS, rateText, rowsText } from "./relations";

/** It keeps the tables in one rank, next to their sources. */
const SOURCE_WEIGHT = 100;

const idOf = (name: string) => `relation:${name}`;

/** The sources, tables, views and sinks of a pipeline in SQL. */
export function RelationGraph({ usages, status }: { usages: Usage[]; status: Status }) {
  const busiest = busiestOf(usages);
  const tables = usages.filter((u) => u.relation.kind === "table");
  const connectors = [...new Set(tables.map((u) => u.relation.connector ?? ""))];

  const sources = connectors.map((connector): DiagramNode => {
    const own = tables.filter((u) => (u.relation.connector ?? "") === connector);
    return {
      id: `source:${connector}`,
      name: connectorName(connector),
      kind: "source",
      icon: "source",
      color: 8,
      rate: perSecond(
        sum(own, (u) => u.rate ?? 0),
        "records",
      ),
      size: plural(own.length, "table"),
      look: "light",
      href: href(["offsets"]),
    };
  });

  const relations = usages.map((usage): DiagramNode => {
    const { name, kind } = usage.relation;
    const node = { id: idOf(name), name, kind, ...LOOKS[kind], href: href(["states", name]) };
    if (kind === "view") return { ...node, size: "not stored", look: "light" };
    const failed = hasFailed(name, status);
    return {
      ...node,
      rate: rateText(usage),
      size: failed ? "cannot be read" : sizeText(usage),
      share: isTimed(usage) ? usage.share : undefined,
      look: failed ? "failed" : usage === busiest ? "busiest" : undefined,
    };
  });

  const note = busiest
    ? `Busiest: ${busiest.relation.name}, with ${percent(busiest.share)} of the time.`
    : "Select a table or a view to see its columns and rows.";
  return <Diagram note={note} nodes={[...sources, ...relations]} edges={edgesOf(usages)} />;
}

function sizeText({ relation, rows, bytes: size }: Usage): string {
  if (relation.kind === "sink") return `to ${connectorName(relation.connector)}`;
  if (!relation.stored) return "not stored";
  return rows === undefined ? bytes(size) : `${rowsText(rows)} · ${bytes(size)}`;
}

function edgesOf(usages: Usage[]): DiagramEdge[] {
  const byName = new Map(usages.map((u) => [u.relation.name, u]));
  // A plain view has no rate of its own, so it changes when something that it reads does.
  const throughViews = (name: string) => {
    const relation = byName.get(name)?.relation;
    return relation?.kind === "view" ? relation.reads : [];
  };
  const changes = (name: string) => [name, ...reachable(name, throughViews)].some((n) => byName.get(n)?.rate);

  return usages.flatMap(({ relation: { name, kind, connector = "", reads } }) =>
    kind === "table"
      ? [{ from: `source:${connector}`, to: idOf(name), active: changes(name), weight: SOURCE_WEIGHT }]
      : reads
          .filter((read) => byName.has(read))
          .map((read) => ({ from: idOf(read), to: idOf(name), active: changes(read) })),
  );
}
