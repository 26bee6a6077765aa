import { useMemo } from "preact/hooks";
import { useQuery } from "../api/hooks";
import { api } from "../api/routes";
import type { Page, StateSchema } from "../api/schema";
import { compact, epochSeconds, integer, sum } from "../lib/format";
import { navigate } from "../lib/route";
import { selectionOf } from "../lib/selection";
import { isNumeric, valueNumber, valueText } from "../lib/value";
import { Chart } from "../ui/Chart";
import { Button, Field, Form, Pager, Select } from "../ui/controls";
import { TxidLink } from "../ui/data";
import { Empty, Loaded, Notice } from "../ui/feedback";
import { Card } from "../ui/layout";
import type { StateProps } from "./props";

const MAX_ROWS = 10_000;
const MAX_SERIES = 8;
const SPANS = [
  ["30", "Last 30"],
  ["120", "Last 120"],
  ["1000", "Last 1,000"],
  ["all", "All"],
] as const;

const numericColumns = (state: StateSchema) =>
  (state.values ?? []).filter((c) => isNumeric(c.type) || c.type === "any");

const isWindowBound = (name: string) => name === "window_start" || name === "window_end";

export const isPlottable = (state: StateSchema): boolean =>
  state.key?.[0]?.type === "timestamp" && numericColumns(state).length > 0;

export function StatePlot({ state, params }: StateProps) {
  const key = state.key ?? [];
  const columns = numericColumns(state).map((c) => c.name);
  const column = columns.find((name) => name === params.get("column")) ?? columns[0] ?? "";
  const windows = SPANS.find(([span]) => span === params.get("windows"))?.[0] ?? "120";
  const texts = params.getAll("key");
  const show = (change: { column?: string; windows?: string; key?: string[] }) =>
    navigate(["states", state.name, "plot"], { column, windows, key: texts, ...change });
  const rows = useQuery(
    api.rows(state.name, {
      ...selectionOf(key, texts),
      windows: state.window && windows !== "all" && windows,
      limit: MAX_ROWS,
    }),
    3000,
  );
  const plot = useMemo(() => rows.data && <Lines page={rows.data} column={column} />, [rows.data, column]);
  const groups = key.map((c, i) => i > 0 && !isWindowBound(c.name));

  return (
    <Card>
      <Form onSubmit={(values) => show({ key: key.map((c) => values(`key ${c.name}`)[0] ?? "") })}>
        <Select
          label="Column"
          value={column}
          options={columns.map((c) => [c, c])}
          onChange={(c) => show({ column: c })}
        />
        {state.window && (
          <Select label="Windows" value={windows} options={SPANS} onChange={(w) => show({ windows: w })} />
        )}
        {key.map(
          (c, i) =>
            groups[i] && (
              <Field key={c.name} name={`key ${c.name}`} label={c.name} placeholder="all" initial={texts[i]} />
            ),
        )}
        {groups.includes(true) && <Button icon="search">Filter</Button>}
      </Form>
      <Loaded from={rows}>{() => plot}</Loaded>
    </Card>
  );
}

/** One line for each group, of the groups with the largest totals. */
function Lines({ page, column }: { page: Page; column: string }) {
  const names = (page.columns ?? []).map((c) => c.name);
  const valueIndex = names.indexOf(column);
  const groups = new Map<string, Map<number, number | null>>();
  for (const { cells } of page.rows) {
    const group = cells.slice(0, page.key_columns).filter((_, i) => i > 0 && !isWindowBound(names[i] ?? ""));
    const name = group.length > 0 ? group.map(valueText).join(", ") : column;
    const points = groups.get(name) ?? new Map();
    groups.set(name, points.set(epochSeconds(String(cells[0])), valueNumber(cells[valueIndex] ?? null)));
  }
  const times = [...new Set(page.rows.map(({ cells }) => epochSeconds(String(cells[0]))))].filter(Number.isFinite);
  const series = [...groups]
    .map(([name, points]) => ({ name, points, total: sum([...points.values()], (v) => Math.abs(v ?? 0)) }))
    .sort((a, b) => b.total - a.total)
    .slice(0, MAX_SERIES)
    .sort((a, b) => a.name.localeCompare(b.name))
    .map(({ name, points }) => ({ name, values: times.map((time) => points.get(time) ?? null) }));

  return (
    <>
      {page.next && (
        <Notice
          tone="warn"
          title="The plot ends before the last window"
          remedy="select fewer windows, or filter by key"
        >
          The selection has more rows than one request reads.
        </Notice>
      )}
      {times.length === 0 ? (
        <Empty icon="overview" title="There are no rows in these windows" />
      ) : (
        <Chart label={`${column} by window`} times={times} series={series} format={compact} height={380} />
      )}
      <Pager>
        {groups.size > MAX_SERIES && `The ${MAX_SERIES} largest of ${integer(groups.size)} groups. `}
        As of txid <TxidLink txid={page.txid} />. The last windows may still be open.
      </Pager>
    </>
  );
}
