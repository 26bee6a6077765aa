import { useEffect, useState } from "preact/hooks";
import { useQuery } from "../api/hooks";
import { actions, api } from "../api/routes";
import type { Result as Answer, Position } from "../api/schema";
import { plural } from "../lib/format";
import { isSortable, type Order, sorted } from "../lib/sql";
import { Button, Pager } from "../ui/controls";
import { Cell, heading, TxidLink } from "../ui/data";
import { Empty, Loaded, Notice, RowWarnings } from "../ui/feedback";
import { useChanged, useKept } from "../ui/paging";
import { type Column, Table } from "../ui/Table";
import { DownloadButtons } from "./Download";

interface Props {
  text: string;
  limit: number;
  refreshMs?: number;
  /** Is called with the positions of the text's mistakes whenever they may have changed. */
  onMistakes?: (positions?: Position[]) => void;
}

/** Runs a query and shows its first rows. The daemon sorts them, so that the order covers all rows and is SQL's. */
export function Result({ text, limit, refreshMs, onMistakes }: Props) {
  const [order, setOrder] = useState<Order>();
  const query = order ? sorted(text, order) : text;
  const answer = useKept(useQuery(api.sql(query, limit), refreshMs));
  const download = (
    <DownloadButtons formats={["csv"]} download={(format, signal) => actions.downloadSQL(query, { format }, signal)} />
  );

  const mistakes = order ? undefined : answer.error?.positions;
  useEffect(() => onMistakes?.(mistakes), [onMistakes, mistakes]);

  /** A header selects ascending, descending and then the query's own order. */
  function sort(_name: string, index: number): Sort {
    const by = index + 1;
    if (order?.by !== by) return { toggle: () => setOrder({ by, descending: false }) };
    if (order.descending) return { order: "descending", toggle: () => setOrder(undefined) };
    return { order: "ascending", toggle: () => setOrder({ by, descending: true }) };
  }

  // The query has run without this order, and the position is in a text that the user does not see.
  if (order && answer.error?.positions) {
    return (
      <Notice
        tone="error"
        title="The rows cannot be sorted by this column"
        remedy={answer.error.remedy}
        action={<Button onClick={() => setOrder(undefined)}>Show them unsorted</Button>}
      />
    );
  }

  return (
    <Loaded from={order ? { ...answer, reload: () => setOrder(undefined) } : answer}>
      {(result) => (
        <>
          <RowWarnings texts={result.warnings} />
          <ResultTable result={result} sort={isSortable(text) ? sort : undefined} live={refreshMs !== undefined} />
          <Pager actions={download}>
            {result.more && "The first "}
            {plural(result.rows.length, "row")}, as of txid <TxidLink txid={result.txid} />
          </Pager>
        </>
      )}
    </Loaded>
  );
}

type Cells = Answer["rows"][number];
type Sort = Column<Cells>["sort"];

interface TableProps {
  result: Answer;
  /** Makes the headers sort the rows. */
  sort?: (column: string, index: number) => Sort;
  /** Marks the rows that the previous result did not have. */
  live?: boolean;
}

function ResultTable({ result, sort, live }: TableProps) {
  const changed = useChanged(result.rows);
  if (result.rows.length === 0) return <Empty title="There are no rows" />;
  return (
    <Table
      label="Result"
      rows={result.rows}
      packed
      rowClass={(row) => (live && changed(row) ? "changed" : undefined)}
      columns={(result.columns ?? []).map((column, i) => ({
        ...heading(column, false, result.sql_types?.[i]),
        sort: sort?.(column.name, i),
        cell: (row: Cells) => <Cell value={row[i]} type={column.type} />,
      }))}
    />
  );
}
