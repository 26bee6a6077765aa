import { useState } from "preact/hooks";
import { useQuery } from "../api/hooks";
import { api } from "../api/routes";
import type { Graph } from "../api/schema";
import { bytes, compact, duration, integer, NONE, percent, rate, sum } from "../lib/format";
import { href } from "../lib/route";
import { Badge, Empty, Loaded, Meter } from "../ui/feedback";
import { Card, Page } from "../ui/layout";
import { Table } from "../ui/Table";
import { type GraphNode, isTimed, PipelineGraph } from "./PipelineGraph";

export function Pipeline() {
  const graph = useQuery(api.graph(), 2000);
  return (
    <Page title="Pipeline" note="Rates and time cover the last 10 seconds. Totals count from the start of the process.">
      <Loaded from={graph}>
        {(data) =>
          data.nodes.length > 0 ? (
            <Operators graph={data} />
          ) : (
            <Card>
              <Empty title="The pipeline is not running" />
            </Card>
          )
        }
      </Loaded>
    </Page>
  );
}

function Operators({ graph }: { graph: Graph }) {
  const [selected, setSelected] = useState<string>();
  const busy = sum(graph.nodes, (n) => n.busy);
  const share = (node: GraphNode) => node.busy / busy || 0;
  const busiest = busy > 0 ? graph.nodes.reduce((a, b) => (b.busy > a.busy ? b : a)) : undefined;
  const none = <span class="faint">{NONE}</span>;
  return (
    <>
      <PipelineGraph graph={graph} share={share} busiest={busiest} selected={selected} onSelect={setSelected} />
      <Card title="Nodes" note="A source or operator includes the stateless steps after it.">
        <Table
          label="Nodes"
          rows={graph.nodes}
          rowClass={(n) => (n.id === selected ? "selected" : undefined)}
          columns={[
            {
              name: "Name",
              kind: "key",
              cell: (n) => (
                <>
                  {n.kind === "state" ? <a href={href(["states", n.name])}>{n.name}</a> : n.name}{" "}
                  {n === busiest && <Badge tone="warn">busiest</Badge>}
                </>
              ),
            },
            { name: "Kind", cell: (n) => n.kind },
            { name: "Rate", kind: "number", cell: (n) => rate(n.rows_per_second), rank: (n) => n.rows_per_second },
            { name: "Total rows", kind: "number", cell: (n) => integer(n.rows), rank: (n) => n.rows },
            {
              name: "Keys",
              kind: "number",
              cell: (n) => (n.keys === undefined ? none : `~${compact(n.keys)}`),
              rank: (n) => n.keys ?? -1,
            },
            {
              name: "Size",
              kind: "number",
              cell: (n) => (n.bytes === undefined ? none : bytes(n.bytes)),
              rank: (n) => n.bytes ?? -1,
            },
            {
              name: "Total time",
              kind: "number",
              cell: (n) => (isTimed(n) ? duration(n.seconds) : none),
              rank: (n) => n.seconds,
            },
            {
              name: "Share of time",
              kind: "number",
              cell: (n) =>
                isTimed(n) ? (
                  <>
                    {percent(share(n))}
                    <Meter fraction={share(n)} />
                  </>
                ) : (
                  none
                ),
              rank: share,
            },
          ]}
        />
      </Card>
    </>
  );
}
