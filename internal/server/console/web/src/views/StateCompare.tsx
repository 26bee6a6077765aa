import { useMemo, useState } from "preact/hooks";
import { useQuery } from "../api/hooks";
import { api } from "../api/routes";
import type { Diff } from "../api/schema";
import { integer, plural } from "../lib/format";
import { navigate } from "../lib/route";
import type { Value } from "../lib/value";
import { Button, Field, Form, Pager } from "../ui/controls";
import { Change, heading, KeyCell, TxidLink } from "../ui/data";
import { Badge, Empty, Loaded, type Tone } from "../ui/feedback";
import { Card } from "../ui/layout";
import { type Column, Table } from "../ui/Table";
import type { StateProps } from "./props";

const MAX_ROWS = 1000;
const tones: Record<string, Tone> = { added: "ok", changed: "info", removed: "error" };

export function StateCompare({ state, params, txid }: StateProps) {
  const [opened] = useState(txid);
  const from = params.get("from");
  const to = params.get("to") ?? "";
  const offset = Number(params.get("offset")) || 0;
  return (
    <Card>
      <Form
        onSubmit={(values) => navigate(["states", state.name, "compare"], { from: values("from"), to: values("to") })}
      >
        <Field label="From txid" name="from" initial={from ?? `${Math.max(0, opened - 1)}`} whole required />
        <Field label="To txid" name="to" initial={to || `${opened}`} whole required />
        <Button kind="primary">Compare</Button>
      </Form>
      {from === null ? (
        <Empty icon="states" title="Compare the state at two txids">
          Earlier rows are rebuilt from the ledger, which can take minutes in a large pipeline.
        </Empty>
      ) : (
        <Comparison state={state.name} keyColumns={state.key?.length ?? 0} {...{ from, to, offset }} />
      )}
    </Card>
  );
}

interface Place {
  state: string;
  keyColumns: number;
  /** The number of differences before this page. */
  offset: number;
}

function Comparison({ state, keyColumns, offset, from, to }: Place & { from: string; to: string }) {
  const diff = useQuery(api.diff(state, { from, to, offset, limit: MAX_ROWS }));
  const rows = useMemo(
    () => diff.data && <Differences diff={diff.data} {...{ state, keyColumns, offset }} />,
    [diff.data, state, keyColumns, offset],
  );
  return (
    <Loaded from={diff} waiting="Rebuilding the state from the ledger">
      {() => rows}
    </Loaded>
  );
}

/** A row of a diff has the kind of change, the key, the old values and the new values. */
function Differences({ diff, state, keyColumns, offset }: Place & { diff: Diff }) {
  const paged = offset > 0 || diff.more;
  if (diff.rows.length === 0) {
    return <Empty icon="ok" title={paged ? "There are no more differences" : "The rows are the same at both txids"} />;
  }
  const goTo = (offset: number) => () =>
    navigate(["states", state, "compare"], { from: diff.from_txid, to: diff.to_txid, offset });
  const all = diff.columns ?? [];
  const valueColumns = (all.length - 1 - keyColumns) / 2;
  const columns = all.slice(0, all.length - valueColumns).map((column, i): Column<Value[]> => {
    if (i === 0)
      return { name: "Change", cell: ([change]) => <Badge tone={tones[String(change)]}>{String(change)}</Badge> };
    if (i <= keyColumns)
      return {
        ...heading(column, true, diff.sql_types?.[i]),
        cell: (row) => <KeyCell value={row[i]} type={column.type} sqlType={diff.sql_types?.[i]} />,
      };
    return {
      ...heading({ ...column, name: column.name.replace(/^was_/, "") }, false, diff.sql_types?.[i]),
      cell: (row) => (
        <Change
          before={row[0] === "added" ? undefined : row[i]}
          after={row[0] === "removed" ? undefined : row[i + valueColumns]}
          type={column.type}
        />
      ),
    };
  });
  const end = offset + diff.rows.length;
  const count = paged ? `Differences ${integer(offset + 1)}–${integer(end)}` : plural(end, "difference");
  const pager = (
    <Pager
      previous={offset > 0 ? goTo(Math.max(0, offset - MAX_ROWS)) : undefined}
      next={diff.more ? goTo(end) : undefined}
    >
      {count} from txid {diff.from_txid} to <TxidLink txid={diff.to_txid} />
    </Pager>
  );
  return (
    <>
      {pager}
      <Table label="Differences" rows={diff.rows} columns={columns} pageSize={MAX_ROWS} />
      {paged && pager}
    </>
  );
}
