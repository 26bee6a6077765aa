import { useState } from "preact/hooks";
import { useAction, useQuery } from "../api/hooks";
import { actions, api } from "../api/routes";
import type { Page } from "../api/schema";
import { plural } from "../lib/format";
import type { Params } from "../lib/query";
import { href, navigate } from "../lib/route";
import { isLowerBound, selectionOf } from "../lib/selection";
import { Button, Field, Form, Pager, Select } from "../ui/controls";
import { Cell, heading, TxidLink } from "../ui/data";
import { Empty, Failure, Loaded, RowWarnings } from "../ui/feedback";
import { Card } from "../ui/layout";
import { useChanged, useCursor, useKept } from "../ui/paging";
import { Table } from "../ui/Table";
import type { StateProps } from "./props";

const PAGE_SIZE = 50;
const WINDOWS = [
  ["2", "Last 2"],
  ["10", "Last 10"],
  ["100", "Last 100"],
  ["all", "All"],
] as const;

export function StateRows({ state, computed, params }: StateProps) {
  const key = state.key ?? [];
  const texts = params.getAll("key");
  const contains = params.get("contains") ?? "";
  // A windowed state opens at its newest windows, which are the last in key order.
  const windows = WINDOWS.find(([value]) => value === params.get("windows"))?.[0] ?? "2";
  const selection = { ...selectionOf(key, texts), contains, windows: state.window && windows !== "all" && windows };
  const searching = contains !== "" || texts.some(Boolean);

  const [following, setFollowing] = useState(params.has("follow"));
  const { cursor, page, pager } = useCursor();
  const rows = useKept(
    useQuery(
      api.rows(state.name, { ...selection, cursor, limit: PAGE_SIZE, text: true }),
      following ? 1000 : undefined,
    ),
  );
  const action = useAction();

  const search = (change: Params) =>
    navigate(["states", state.name, "rows"], {
      key: texts,
      contains,
      windows: state.window && windows,
      follow: following,
      ...change,
    });
  const submit = (key: string[], contains?: string) =>
    search({ key, contains, ...(state.window && key[0] && { windows: "all" }) });
  const download = (format: string) => () =>
    action.run(() => actions.downloadState(state.name, { ...selection, format }));

  return (
    <Card>
      <Form onSubmit={(values) => submit(values("key"), values("part")[0])}>
        {state.window && (
          <Select label="Windows" value={windows} options={WINDOWS} onChange={(w) => search({ windows: w })} />
        )}
        {key.map((column, i) => (
          <Field
            key={column.name}
            name="key"
            label={isLowerBound(column, i) ? `${column.name} from` : column.name}
            placeholder={
              column.type === "timestamp"
                ? "YYYY-MM-DD hh:mm"
                : i === 0 && column.type === "string"
                  ? "value, or prefix*"
                  : "value"
            }
            initial={texts[i]}
          />
        ))}
        {key.length > 0 && (
          <>
            <Field name="part" label="Key contains" placeholder="text" initial={contains} />
            <Button icon="search">Search</Button>
          </>
        )}
        <div class="controls">
          <Button icon="overview" pressed={following} onClick={() => setFollowing(!following)}>
            Follow live
          </Button>
          <Button icon="download" title="Download all selected rows" onClick={download("csv")}>
            CSV
          </Button>
          <Button icon="download" title="Download all selected rows" onClick={download("json")}>
            JSON
          </Button>
        </div>
      </Form>
      <Failure error={action.error} />
      <Loaded from={rows}>
        {(data) => (
          <>
            <RowWarnings texts={data.warnings} />
            {data.rows.length > 0 ? (
              <Rows state={state} computed={computed} page={data} following={following} />
            ) : (
              <NoRows more={data.next !== undefined} searching={searching} />
            )}
            <Pager {...pager(data.next)}>
              Page {page}, {plural(data.rows.length, "row")}, as of txid <TxidLink txid={data.txid} />
            </Pager>
          </>
        )}
      </Loaded>
    </Card>
  );
}

function NoRows({ more, searching }: { more: boolean; searching: boolean }) {
  if (more)
    return (
      <Empty icon="search" title="No match in this part of the state">
        Select Next to search on.
      </Empty>
    );
  return searching ? <Empty icon="search" title="No row matches" /> : <Empty title="There are no rows" />;
}

/** Marks the rows that differ from those of the previous refresh. */
function Rows({
  state,
  computed,
  page,
  following,
}: Pick<StateProps, "state" | "computed"> & { page: Page; following: boolean }) {
  const changed = useChanged(page.rows);
  return (
    <Table
      label="Rows"
      rows={page.rows}
      rowClass={(row) => (following && changed(row) ? "changed" : undefined)}
      columns={[
        ...(page.columns ?? []).map((column, i) => ({
          ...heading(column, i < page.key_columns, page.sql_types?.[i]),
          sort:
            state.kind === "opaque"
              ? undefined
              : { toggle: () => navigate(["states", state.name, "sort"], { by: column.name }) },
          cell: (row: Page["rows"][number]) => <Cell value={row.cells[i]} type={column.type} />,
        })),
        !computed && {
          name: "",
          kind: "number",
          cell: ({ id }) => <a href={href(["explain"], { state: state.name, id })}>Explain</a>,
        },
      ]}
    />
  );
}
