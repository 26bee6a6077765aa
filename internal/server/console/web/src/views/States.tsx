import { useState } from "preact/hooks";
import { useQuery } from "../api/hooks";
import { api } from "../api/routes";
import type { Catalog, Columns, Relation, StateSchema } from "../api/schema";
import { bytes, duration, NONE, rate } from "../lib/format";
import { href } from "../lib/route";
import { selectionIn } from "../lib/selection";
import { purposeOf, usagesOf } from "../lib/usage";
import { Button, Filter } from "../ui/controls";
import { Badge, Empty, Loaded } from "../ui/feedback";
import { about, figure } from "../ui/figure";
import { Card, Page, Tabs } from "../ui/layout";
import { Table } from "../ui/Table";
import type { StateProps, ViewProps } from "./props";
import { RelationSummary } from "./RelationSummary";
import { RelationTable } from "./RelationTable";
import { StateCompare } from "./StateCompare";
import { isPlottable, StatePlot } from "./StatePlot";
import { StateRows } from "./StateRows";

/** A reload adds and removes states, and so does the first commit. */
export const STATES_REFRESH_MS = 3000;

/** Whether a state belongs to the engine or to an operator. A view that has been removed from the file does not. */
export function isInternal({ name, kind }: StateSchema, { relations, operators }: Catalog): boolean {
  if (relations.some((r) => r.name === name)) return false;
  if (operators.some((o) => o.states.includes(name))) return true;
  // A view in a schema has a dot in its name, as the states of operators do. Those of them that hold plain rows end in a
  // step's number or in a digest.
  return name.startsWith("_") || (name.includes(".") && (kind !== "rows" || /\.\d+$|^versions\.[0-9a-f]+$/.test(name)));
}

const columnNames = (columns: Columns): string => (columns ?? []).map((c) => c.name).join(", ");

/** The nanoseconds that the size and the slide of calendar windows count for each month. */
const MONTH = 31 * 86_400e9;

function windowText({ window }: StateSchema): string | undefined {
  if (!window) return undefined;
  const length = (nanos: number): string => (window.calendar ? `${nanos / MONTH} mo` : duration(nanos / 1e9));
  return `${length(window.size)} windows${window.slide ? ` every ${length(window.slide)}` : ""}`;
}

export function States({ route: { path, params }, status, catalog }: ViewProps) {
  const [name, tab] = path;
  const [states, streams] = [useQuery(api.states(), STATES_REFRESH_MS), useQuery(api.streams(), STATES_REFRESH_MS)];
  return (
    <Loaded from={states}>
      {(stored) => (
        <Loaded from={streams}>
          {(computed) => {
            // In a Go pipeline, an operator's own state has the name of its results.
            const own = stored.filter((s) => !computed.some((stream) => stream.name === s.name));
            if (name === undefined) return <StateList states={own} streams={computed} {...{ status, catalog }} />;
            const state = [...computed, ...own].find((s) => s.name === name);
            const declared = catalog.relations.find((r) => r.name === name);
            if (!state && !declared) return <NoState name={name} />;
            const rows = state && {
              state,
              computed: computed.includes(state),
              declared,
              params,
              txid: status.committed_txid,
            };
            return <State {...{ name, tab, rows, declared, catalog }} />;
          }}
        </Loaded>
      )}
    </Loaded>
  );
}

const listName = (catalog: Catalog) => (catalog.file ? "Tables and views" : "States");

function NoState({ name }: { name: string }) {
  return (
    <Card>
      <Empty title={`The pipeline has nothing named ${name}`}>
        <a href={href(["states"])}>Show what it has</a>
      </Empty>
    </Card>
  );
}

interface ListProps extends Pick<ViewProps, "status" | "catalog"> {
  states: StateSchema[];
  streams: StateSchema[];
}

function StateList({ states, streams, status, catalog }: ListProps) {
  const [filter, setFilter] = useState("");
  const [showsInternal, setShowsInternal] = useState(!catalog.file);
  const graph = useQuery(api.graph(), 5000).data ?? { nodes: [], edges: [] };
  const node = (s: StateSchema) => graph.nodes.find((n) => n.kind === "state" && n.name === s.name);
  const matches = ({ name }: { name: string }) => name.toLowerCase().includes(filter.toLowerCase());
  const usages = usagesOf(graph, catalog).filter((u) => matches(u.relation));
  const undeclared = [...states, ...streams]
    .filter((s) => matches(s) && !catalog.relations.some((r) => r.name === s.name))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  const own = undeclared.filter((s) => !isInternal(s, catalog));
  const internal = undeclared.filter((s) => isInternal(s, catalog));
  const table = (label: string, rows: StateSchema[]) => (
    <Table<StateSchema>
      label={label}
      rows={rows}
      columns={[
        {
          name: "Name",
          kind: "key",
          cell: (s) => (
            <>
              <a href={href(["states", s.name])}>{s.name}</a> {s.window && <Badge>{windowText(s)}</Badge>}
              {streams.includes(s) && <Badge>stream</Badge>}
              <small>{purposeOf(s.name, catalog)}</small>
            </>
          ),
        },
        { name: "Key", kind: "text", cell: (s) => columnNames(s.key) || NONE },
        { name: "Values", kind: "text", cell: (s) => columnNames(s.values) || NONE },
        figure("Writes", "last 10 s", rate, (s) => node(s)?.rows_per_second),
        figure("Rows", "estimated", about, (s) => node(s)?.keys),
        figure("Size", "estimated", bytes, (s) => node(s)?.bytes),
      ]}
    />
  );
  return (
    <Page
      title={listName(catalog)}
      note={catalog.file ? `What ${catalog.file} declares.` : "The pipeline's committed results."}
      actions={<Filter label="Filter by name" value={filter} onChange={setFilter} />}
    >
      {usages.length > 0 && (
        <Card>
          <RelationTable usages={usages} status={status} />
        </Card>
      )}
      {own.length > 0 && (
        <Card title={catalog.file && "No longer in the file"} note="Their rows are kept, and do not change.">
          {table("States", own)}
        </Card>
      )}
      {usages.length + own.length === 0 && (
        <Card>
          <Empty
            icon="states"
            title={filter ? "No name matches the filter" : "This pipeline keeps no results in a state"}
          />
        </Card>
      )}
      {internal.length > 0 && (
        <Card
          title="Internal states"
          note="What the engine keeps for joins, aggregates, windows and rejected rows."
          actions={<Button onClick={() => setShowsInternal(!showsInternal)}>{showsInternal ? "Hide" : "Show"}</Button>}
        >
          {showsInternal && table("Internal states", internal)}
        </Card>
      )}
    </Page>
  );
}

/** The tabs that show the rows of a state. */
function tabsOf({ state, computed, declared }: StateProps) {
  return [
    { id: "rows", name: "Rows", View: StateRows },
    ...(isPlottable(state, declared) && !computed ? [{ id: "plot", name: "Plot", View: StatePlot }] : []),
    ...(computed ? [] : [{ id: "compare", name: "Compare", View: StateCompare }]),
  ];
}

function describe({ state, computed }: StateProps): string {
  const keyed = state.key?.length ? `Keyed by ${columnNames(state.key)}` : "A single row";
  const key = computed ? "An updating stream, computed from its operator's state when it is read" : keyed;
  return state.window ? `${key}, in ${windowText(state)}. Times are in UTC.` : `${key}.`;
}

const KINDS: Record<Relation["kind"], string> = {
  table: "A table, whose rows come from a source.",
  view: "A plain view. It stores nothing, and is computed as a part of what reads it.",
  "materialized view": "A materialized view. Each batch brings it up to date.",
  sink: "A sink. Each batch sends it the results of its query.",
};

interface PageProps {
  name: string;
  tab?: string;
  /** It is absent if no state holds rows under that name. */
  rows?: StateProps;
  declared?: Relation;
  catalog: Catalog;
}

function State({ name, tab, rows, declared, catalog }: PageProps) {
  const tabs = rows ? tabsOf(rows) : [];
  const current = tabs.find((t) => t.id === tab) ?? (declared ? undefined : tabs[0]);
  const selection = rows && selectionIn(rows.params); // it stays when the user goes to another tab
  const links = [
    ...(declared ? [{ name: "Summary", href: href(["states", name]), current: !current }] : []),
    ...tabs.map((t) => ({ name: t.name, href: href(["states", name, t.id], selection), current: t === current })),
  ];
  return (
    <Page
      title={
        <>
          <a href={href(["states"])}>{listName(catalog)}</a> <span class="faint">/</span> {name}
        </>
      }
      note={declared ? KINDS[declared.kind] : rows && describe(rows)}
    >
      {links.length > 1 && <Tabs label="State" tabs={links} />}
      {current && rows && <current.View {...rows} />}
      {!current && declared && <RelationSummary relation={declared} catalog={catalog} />}
    </Page>
  );
}
