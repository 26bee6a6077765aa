import { useEffect, useState } from "preact/hooks";
import { plural } from "../lib/format";
import type { Params } from "../lib/query";
import { href, navigate } from "../lib/route";
import { searchesKeys, selectionIn, windowsNote, withWindows } from "../lib/selection";
import { keyText } from "../lib/value";
import { Button, Pager } from "../ui/controls";
import { Cell, heading, KeyCell, TxidLink } from "../ui/data";
import { Empty, Loaded, RowWarnings } from "../ui/feedback";
import { Card } from "../ui/layout";
import { useChanged } from "../ui/paging";
import { type Column, Table } from "../ui/Table";
import type { StateProps } from "./props";
import { type Rows, SelectionForm, useSelectedRows } from "./StateSelection";

const PAGE_SIZE = 50;
/** A windowed state opens at its newest windows, which are the last in key order. */
const DEFAULT_WINDOWS = "2";

type Row = Rows["rows"][number];
type Sort = Column<Row>["sort"];

export function StateRows({ state, computed, declared, params }: StateProps) {
  const asked = selectionIn(params);
  const selection = withWindows(asked, DEFAULT_WINDOWS);
  const asksToFollow = params.has("follow");
  const [following, setFollowing] = useState(asksToFollow);
  useEffect(() => setFollowing(asksToFollow), [asksToFollow]);
  const { rows, pager } = useSelectedRows(
    { state, declared, selection },
    { limit: PAGE_SIZE, text: true, refreshMs: following ? 1000 : undefined },
  );
  const change = (to: Params) => navigate(["states", state.name, "rows"], { ...asked, follow: following, ...to });

  /** A header selects ascending, descending and then the order of the key. */
  function sort(by: string): Sort {
    if (state.kind === "opaque" || (declared && !declared.columns.some((c) => c.name === by))) return undefined;
    if (selection.by !== by) return { toggle: () => change({ by, desc: false }) };
    if (selection.desc) return { order: "descending", toggle: () => change({ by: undefined, desc: false }) };
    return { order: "ascending", toggle: () => change({ desc: true }) };
  }

  const note = windowsNote(state, selection);
  const follow = (
    <Button icon="overview" pressed={following} onClick={() => setFollowing(!following)}>
      Follow live
    </Button>
  );
  return (
    <Card>
      <SelectionForm {...{ state, declared, change }} selection={asked} buttons={follow} />
      <Loaded from={rows}>
        {(data) => (
          <>
            <RowWarnings texts={data.warnings} />
            {data.rows.length > 0 ? (
              <RowTable {...{ state, computed, following, sort }} page={data} />
            ) : (
              <NoRows more={data.next !== undefined} searching={searchesKeys(selection) || selection.where !== ""} />
            )}
            <Pager {...pager(data.next)}>
              Page {rows.page}, {plural(data.rows.length, "row")}, as of txid <TxidLink txid={data.txid} />
              {note && `.${note}`}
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

interface TableProps extends Pick<StateProps, "state" | "computed"> {
  page: Rows;
  /** Marks the rows that differ from those of the previous refresh. */
  following: boolean;
  sort: (column: string) => Sort;
}

function RowTable({ state, computed, page, following, sort }: TableProps) {
  const changed = useChanged(page.rows);
  const columns = page.columns ?? [];
  const key = state.key ?? [];
  const hasWholeKey = key.every((c, i) => columns[i]?.name === c.name);

  function explain({ id, cells }: Row) {
    if (id === undefined && !hasWholeKey) return null;
    const texts = id === undefined ? key.map((c, i) => keyText(cells[i] ?? null, c.type, page.sql_types?.[i])) : [];
    return <a href={href(["explain"], { state: state.name, id, key: texts })}>Explain</a>;
  }

  return (
    <Table<Row>
      label="Rows"
      rows={page.rows}
      rowClass={(row) => (following && changed(row) ? "changed" : undefined)}
      columns={[
        ...columns.map((column, i) => {
          const isKey = key.some((c) => c.name === column.name);
          const sqlType = page.sql_types?.[i];
          return {
            ...heading(column, isKey, sqlType),
            sort: sort(column.name),
            cell: ({ cells }: Row) =>
              isKey ? (
                <KeyCell value={cells[i]} type={column.type} sqlType={sqlType} />
              ) : (
                <Cell value={cells[i]} type={column.type} />
              ),
          };
        }),
        !computed && { name: "", kind: "number", cell: explain },
      ]}
    />
  );
}
