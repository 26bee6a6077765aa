import { useState } from "preact/hooks";
import { useQuery } from "../api/hooks";
import { api } from "../api/routes";
import type { Columns, StateSchema } from "../api/schema";
import { bytes, compact, duration, NONE, rate } from "../lib/format";
import { href } from "../lib/route";
import { Filter } from "../ui/controls";
import { Badge, Empty, Loaded } from "../ui/feedback";
import { Card, Page, Tabs } from "../ui/layout";
import { Table } from "../ui/Table";
import type { StateProps, ViewProps } from "./props";
import { StateCompare } from "./StateCompare";
import { isPlottable, StatePlot } from "./StatePlot";
import { StateRows } from "./StateRows";
import { StateSort } from "./StateSort";

// A table or a view in a schema has a dot in its name, as the states of operators do. Those of them that hold plain rows
// end in a step's number or in a digest.
export const isInternal = ({ name, kind }: StateSchema): boolean =>
  name.startsWith("_") || (name.includes(".") && (kind !== "rows" || /\.\d+$|^versions\.[0-9a-f]+$/.test(name)));

export const columnNames = (columns: Columns): string => (columns ?? []).map((c) => c.name).join(", ");

function windowText({ window }: StateSchema): string | undefined {
  if (!window) return undefined;
  return `${duration(window.size / 1e9)} windows${window.slide ? ` every ${duration(window.slide / 1e9)}` : ""}`;
}

export function States({ route: { path, params }, status }: ViewProps) {
  const [name, tab] = path;
  const [states, streams] = [useQuery(api.states()), useQuery(api.streams())];
  return (
    <Loaded from={states}>
      {(stored) => (
        <Loaded from={streams}>
          {(computed) => {
            // In a Go pipeline, an operator's own state has the name of its results.
            const own = stored.filter((s) => !computed.some((stream) => stream.name === s.name));
            if (name === undefined) return <StateList states={own} streams={computed} />;
            const state = [...computed, ...own].find((s) => s.name === name);
            const props = { tab, params, txid: status.committed_txid };
            return state ? (
              <State state={state} computed={computed.includes(state)} {...props} />
            ) : (
              <NoState name={name} />
            );
          }}
        </Loaded>
      )}
    </Loaded>
  );
}

function NoState({ name }: { name: string }) {
  return (
    <Card>
      <Empty title={`There is no state named ${name}`}>
        <a href={href(["states"])}>Show all states</a>
      </Empty>
    </Card>
  );
}

function StateList({ states, streams }: { states: StateSchema[]; streams: StateSchema[] }) {
  const [filter, setFilter] = useState("");
  const nodes = useQuery(api.graph(), 5000).data?.nodes ?? [];
  const node = (s: StateSchema) => nodes.find((n) => n.kind === "state" && n.name === s.name);
  const known = (n: number | undefined, format: (n: number) => string) => (n === undefined ? NONE : format(n));
  const matching = [...states, ...streams]
    .filter((s) => s.name.toLowerCase().includes(filter.toLowerCase()))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  const [own, internal] = [matching.filter((s) => !isInternal(s)), matching.filter(isInternal)];
  const table = (label: string, rows: StateSchema[]) => (
    <Table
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
            </>
          ),
        },
        { name: "Key", kind: "text", cell: (s) => columnNames(s.key) || NONE },
        { name: "Values", kind: "text", cell: (s) => columnNames(s.values) || NONE },
        { name: "Writes", kind: "number", cell: (s) => known(node(s)?.rows_per_second, rate) },
        { name: "Rows", note: "estimated", kind: "number", cell: (s) => known(node(s)?.keys, compact) },
        { name: "Size", note: "estimated", kind: "number", cell: (s) => known(node(s)?.bytes, bytes) },
      ]}
    />
  );
  return (
    <Page
      title="States"
      note="The pipeline's committed results."
      actions={<Filter label="Filter states" value={filter} onChange={setFilter} />}
    >
      <Card>
        {own.length > 0 ? (
          table("States", own)
        ) : (
          <Empty
            icon="states"
            title={filter ? "No result matches the filter" : "This pipeline keeps no results in a state"}
          />
        )}
      </Card>
      {internal.length > 0 && (
        <Card title="Internal states" note="What the engine keeps for joins, windows and rejected rows.">
          {table("Internal states", internal)}
        </Card>
      )}
    </Page>
  );
}

function State({ tab = "rows", ...props }: StateProps & { tab?: string }) {
  const { state, computed, params } = props;
  const tabs = [
    { id: "rows", name: "Rows", View: StateRows },
    ...(state.kind === "opaque" ? [] : [{ id: "sort", name: "Sort and filter", View: StateSort }]),
    ...(isPlottable(state) && !computed ? [{ id: "plot", name: "Plot", View: StatePlot }] : []),
    ...(computed ? [] : [{ id: "compare", name: "Compare", View: StateCompare }]),
  ];
  const View = tabs.find((t) => t.id === tab)?.View ?? StateRows;
  const keyed = state.key?.length ? `Keyed by ${columnNames(state.key)}` : "A single row";
  const key = computed ? "An updating stream, computed from its operator's state when it is read" : keyed;
  return (
    <Page
      title={
        <>
          <a href={href(["states"])}>States</a> <span class="faint">/</span> {state.name}
        </>
      }
      note={state.window ? `${key}, in ${windowText(state)}. Times are in UTC.` : `${key}.`}
    >
      <Tabs
        label="State"
        tabs={tabs.map((t) => ({ name: t.name, href: href(["states", state.name, t.id]), current: t.View === View }))}
      />
      <View key={params.toString()} {...props} />
    </Page>
  );
}
