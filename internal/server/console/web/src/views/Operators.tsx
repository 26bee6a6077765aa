import { useState } from "preact/hooks";
import type { Catalog, Graph } from "../api/schema";
import { bytes, duration, integer, percent, perSecond, rate, sentence } from "../lib/format";
import { href } from "../lib/route";
import { busiestOf, type GraphNode, type Stage, stagesOf } from "../lib/usage";
import { Diagram, type DiagramEdge, type DiagramNode } from "../ui/Diagram";
import { Badge } from "../ui/feedback";
import { about, figure, shareOfTime } from "../ui/figure";
import { Card, Facts } from "../ui/layout";
import { Table } from "../ui/Table";
import { rowsText } from "./relations";

/** The physical plan. An operator's node includes its states. */
export function Operators({ graph, catalog }: { graph: Graph; catalog: Catalog }) {
  const [selected, setSelected] = useState<string>();
  const stages = stagesOf(graph, catalog);
  const busiest = busiestOf(stages);
  const others = graph.nodes.filter((n) => n.kind !== "source" && n.kind !== "operator");
  const nodes = [
    ...stages.map((stage) => stageNode(stage, stage === busiest)),
    ...others.filter((n) => n.kind !== "state").map(plainNode),
  ];
  const chosen = graph.nodes.find((n) => n.id === selected);
  const note = busiest
    ? `Busiest: ${titleOf(busiest)}, with ${percent(busiest.share)} of the time.`
    : stages.some((s) => s.node.stats)
      ? "No records in the last 10 seconds."
      : "This process runs no batches, so it knows only the rates of the sources and the sinks.";

  return (
    <>
      <Diagram note={note} nodes={nodes} edges={edgesOf(graph, stages)} selected={selected} onSelect={setSelected}>
        <p class="card-body hint">
          Each node shows what it takes in. The numbers differ along a path without any row being lost: an aggregate
          combines all rows of a key into one write for each batch, and an update is a retraction plus a new row.
        </p>
        {chosen && <NodeFacts node={chosen} graph={graph} stages={stages} />}
      </Diagram>
      <Card
        title="Sources and operators"
        note={
          stages.every((s) => s.node.stats)
            ? "Each includes the stateless steps after it. Totals count from when the leader began to run batches."
            : "This process runs no batches and has no report of one that does, so it knows neither the rows and the time of operators nor the edges between them."
        }
      >
        <StageTable stages={stages} busiest={busiest} selected={selected} />
      </Card>
      {others.length > 0 && (
        <Card title="States, tables and sinks" note="A batch writes a key once, however many rows change it.">
          <Table<GraphNode>
            label="States, tables and sinks"
            rows={others}
            rowClass={(n) => (n.id === selected ? "selected" : undefined)}
            columns={[
              { name: "Name", kind: "key", cell: (n) => (n.kind === "state" ? <StateLink name={n.name} /> : n.name) },
              { name: "Kind", cell: (n) => n.kind },
              figure("Rate", "writes or records", rate, (n) => n.rows_per_second),
              figure("Total", "writes or records", integer, (n) => n.rows),
              figure("Keys", "from a sample", about, (n) => n.keys),
              figure("Size", "from a sample", bytes, (n) => n.bytes),
              figure("On disk", "without unflushed writes", bytes, (n) => n.disk_bytes),
            ]}
          />
        </Card>
      )}
    </>
  );
}

const StateLink = ({ name }: { name: string }) => <a href={href(["states", name])}>{name}</a>;

/** What a stage does, in SQL's words if the pipeline has them. */
const roleOf = ({ node, role }: Stage): string => (role === undefined ? node.kind : role || "stored rows");

/** The name that the user has given to a stage, or to what it is for. */
const ownerOf = ({ node, owners }: Stage): string => owners.join(", ") || node.name;

const titleOf = (stage: Stage): string =>
  stage.role === undefined ? stage.node.name : `${roleOf(stage)} ${stage.role ? "in" : "of"} ${ownerOf(stage)}`;

interface StageTableProps {
  stages: Stage[];
  busiest?: Stage;
  selected?: string;
  /** The table, view or sink that all of them are for. */
  owner?: string;
}

export function StageTable({ stages, busiest, selected, owner }: StageTableProps) {
  function name(stage: Stage) {
    const others = stage.owners.filter((o) => o !== owner).join(", ");
    const named = stage.role === undefined && !owner;
    return (
      <>
        <b>{named ? stage.node.name : roleOf(stage)}</b> {stage === busiest && <Badge tone="warn">busiest</Badge>}
        {others && !named && <small>{owner ? `shared with ${others}` : `in ${others}`}</small>}
        <small>{named ? stage.node.kind : stage.node.name}</small>
      </>
    );
  }
  return (
    <Table<Stage>
      label="Operators"
      rows={stages}
      rowClass={({ node }) => (node.id === selected ? "selected" : undefined)}
      columns={[
        { name: "Name", kind: "text", cell: name },
        shareOfTime((stage) => stage.node.stats && stage.share),
        figure("Size", "of its states", bytes, (stage) => (stage.states.length > 0 ? stage.bytes : undefined)),
        figure("Rows in", "received", integer, ({ node }) =>
          node.kind === "source" ? node.rows : node.stats?.rows_in,
        ),
        figure("Retractions", "of earlier rows", integer, ({ node }) =>
          node.kind === "source" ? undefined : node.stats?.retractions,
        ),
        figure("Rows out", "before filters", integer, ({ node }) => node.stats?.rows_out),
        figure("Filtered", "rows", integer, ({ node }) => node.stats?.filtered),
        figure("Rejected", "rows", integer, ({ node }) => node.stats?.rejected),
        figure("Reads", "of keys", integer, ({ node }) => node.stats?.states && node.stats.reads),
        figure("Writes", "of keys", integer, ({ node }) => node.stats?.states && node.stats.writes),
        figure("Time", "in total", duration, ({ node }) => node.stats?.seconds),
      ]}
    />
  );
}

/** What a node of each kind takes in. An operator's rows are combined by key before they travel. */
const units = { source: "records", operator: "changes", state: "writes", table: "rows", sink: "records" };

/** A standby does not know the rate of an operator. */
function rateOf({ kind, rows_per_second, rows_in_per_second }: GraphNode): string | undefined {
  if (kind === "source") return perSecond(rows_per_second, units.source);
  return rows_in_per_second === undefined ? undefined : perSecond(rows_in_per_second, "rows");
}

function stageNode(stage: Stage, busiest: boolean): DiagramNode {
  const { node, states } = stage;
  const isSource = node.kind === "source";
  const rows = states.find((state) => state.name === ownerOf(stage))?.keys;
  return {
    id: node.id,
    name: ownerOf(stage),
    brief: stage.role || undefined,
    kind: roleOf(stage),
    icon: isSource ? "source" : "pipeline",
    color: isSource ? 6 : 2,
    rate: rateOf(node),
    size: states.length > 0 ? `${rows === undefined ? "" : `${rowsText(rows)} · `}${bytes(stage.bytes)}` : undefined,
    share: node.stats && stage.share,
    look: busiest ? "busiest" : undefined,
  };
}

const plainNode = ({ id, name, kind, rows_per_second }: GraphNode): DiagramNode =>
  kind === "sink"
    ? { id, name, kind, icon: "sink", color: 4, rate: perSecond(rows_per_second, units.sink) }
    : { id, name, kind: "static table", icon: "states", color: 7 };

/** The edges without states. One that leads from a state to its external copy begins at the state's operator. */
function edgesOf({ edges }: Graph, stages: Stage[]): DiagramEdge[] {
  const writers = new Map(stages.flatMap(({ node, states }) => states.map((state) => [state.id, node.id])));
  return edges
    .filter(({ to }) => !writers.has(to))
    .map(({ from, to, rows_per_second }) => ({ from: writers.get(from) ?? from, to, active: rows_per_second > 0 }));
}

function NodeFacts({ node, graph, stages }: { node: GraphNode; graph: Graph; stages: Stage[] }) {
  const stageOf = (id: string) => stages.find((stage) => stage.node.id === id);
  const nodeOf = (id: string) => graph.nodes.find((n) => n.id === id);
  function flow({ to, rows_per_second, uncombined }: Graph["edges"][number], other: string): string {
    const stage = stageOf(other);
    const combined = perSecond(rows_per_second, units[nodeOf(to)?.kind ?? "table"]);
    const sent = uncombined ? `${perSecond(uncombined.rows_per_second, "rows and retractions")}, sent as ` : "";
    return `${stage ? titleOf(stage) : nodeOf(other)?.name} (${sent}${combined})`;
  }
  const flows = (here: "from" | "to", there: "from" | "to") =>
    graph.edges
      .filter((edge) => edge[here] === node.id && nodeOf(edge.to)?.kind !== "state")
      .map((edge) => flow(edge, edge[there]))
      .join("; ");
  const states = stageOf(node.id)?.states ?? [];
  return (
    <Facts
      items={{
        Name: node.name,
        Details: node.detail && sentence(node.detail),
        States:
          states.length > 0 &&
          states.map(({ name, detail }) => (
            <p key={name}>
              <StateLink name={name} /> <span class="faint">{detail}</span>
            </p>
          )),
        Inputs: flows("to", "from"),
        Outputs: flows("from", "to"),
        Busy: node.stats && `${duration(node.busy)} per second`,
      }}
    />
  );
}
