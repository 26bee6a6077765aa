import { useMemo } from "preact/hooks";
import type { Relation, StateSchema } from "../api/schema";
import { compact, epochSeconds, integer, plural, sum } from "../lib/format";
import type { Params } from "../lib/query";
import { navigate } from "../lib/route";
import { selectionIn, sqlTypeOf, windowsNote, withWindows } from "../lib/selection";
import { isNumeric, keyText, type Value, valueNumber } from "../lib/value";
import { Chart } from "../ui/Chart";
import { Pager, Select } from "../ui/controls";
import { TxidLink } from "../ui/data";
import { Empty, Loaded, Notice, RowWarnings } from "../ui/feedback";
import { Card } from "../ui/layout";
import type { StateProps } from "./props";
import { type Rows, SelectionForm, useSelectedRows } from "./StateSelection";

const PAGE_SIZE = 10_000;
const MAX_SERIES = 8;
const DEFAULT_WINDOWS = "100";

const numericColumns = (state: StateSchema) =>
  (state.values ?? []).filter((c) => isNumeric(c.type) || c.type === "any");

const isWindowBound = (name: string) => name === "window_start" || name === "window_end";

/** The name of the first key column that is a time or a date. */
const timeColumn = (state: StateSchema, declared?: Relation): string | undefined =>
  state.key?.find((c) => c.type === "timestamp" || sqlTypeOf(declared, c.name) === "date")?.name;

export const isPlottable = (state: StateSchema, declared?: Relation): boolean =>
  timeColumn(state, declared) !== undefined && numericColumns(state).length > 0;

export function StatePlot({ state, declared, params }: StateProps) {
  const columns = numericColumns(state).map((c) => c.name);
  const column = columns.find((name) => name === params.get("column")) ?? columns[0] ?? "";
  const time = timeColumn(state, declared) ?? "";
  const asked = selectionIn(params);
  const selection = withWindows(asked, DEFAULT_WINDOWS);
  const change = (to: Params) => navigate(["states", state.name, "plot"], { ...asked, column, ...to });
  // A page must be a range of keys, so the plot reads the rows unsorted.
  const { rows, pager } = useSelectedRows(
    { state, declared, selection: { ...selection, by: undefined } },
    { limit: PAGE_SIZE, text: false, refreshMs: 3000 },
  );
  const lines = useMemo(() => rows.data && linesOf(rows.data, state, time, column), [rows.data, state, time, column]);

  const choice = (
    <Select
      label="Column"
      value={column}
      options={columns.map((c) => [c, c])}
      onChange={(c) => change({ column: c })}
    />
  );
  return (
    <Card>
      <SelectionForm {...{ state, declared, change }} selection={asked} fields={choice} />
      <Loaded from={rows}>
        {(data) => (
          <>
            <RowWarnings texts={data.warnings} />
            {data.next !== undefined && (
              <Notice
                tone="warn"
                title="More rows follow"
                remedy="select Next to plot them, or search for fewer rows"
              />
            )}
            {lines?.times.length ? (
              <Chart
                label={`${column} by ${time}`}
                times={lines.times}
                series={lines.series}
                format={compact}
                height={380}
              />
            ) : (
              <Empty icon="overview" title="There are no rows to plot" />
            )}
            <Pager {...pager(data.next)}>
              Page {rows.page}, {plural(data.rows.length, "row")}, as of txid <TxidLink txid={data.txid} />. Times are
              in UTC.
              {lines && lines.groups > MAX_SERIES && ` The ${MAX_SERIES} largest of ${integer(lines.groups)} groups.`}
              {windowsNote(state, selection)}
              {state.window && " The last windows may still be open."}
            </Pager>
          </>
        )}
      </Loaded>
    </Card>
  );
}

/** Tells groups apart, also a null from the text "null", and a comma in a text from one between columns. */
function groupName(key: Value[]): string {
  const needsQuotes = (value: Value) => key.length > 1 && typeof value === "string" && value.includes(", ");
  return key.map((value) => (needsQuotes(value) ? JSON.stringify(value) : keyText(value, "string"))).join(", ");
}

/** One line for each group, of the groups with the largest totals. */
function linesOf(page: Rows, state: StateSchema, time: string, column: string) {
  const names = (page.columns ?? []).map((c) => c.name);
  const isGroup = names.map((name) => name !== time && !isWindowBound(name) && state.key?.some((c) => c.name === name));
  const timeIndex = names.indexOf(time);
  const valueIndex = names.indexOf(column);
  const groups = new Map<string, Map<number, number | null>>();
  const allTimes = new Set<number>();
  for (const { cells } of page.rows) {
    const at = epochSeconds(String(cells[timeIndex]));
    if (!Number.isFinite(at)) continue;
    const group = cells.filter((_, i) => isGroup[i]);
    const name = group.length > 0 ? groupName(group) : column;
    const points = groups.get(name) ?? new Map();
    groups.set(name, points.set(at, valueNumber(cells[valueIndex] ?? null)));
    allTimes.add(at);
  }
  const times = [...allTimes].sort((a, b) => a - b);
  const series = [...groups]
    .map(([name, points]) => ({ name, points, total: sum([...points.values()], (v) => Math.abs(v ?? 0)) }))
    .sort((a, b) => b.total - a.total)
    .slice(0, MAX_SERIES)
    .sort((a, b) => a.name.localeCompare(b.name))
    .map(({ name, points }) => ({ name, values: times.map((at) => points.get(at) ?? null) }));
  return { times, series, groups: groups.size };
}
