import { useMemo, useState } from "preact/hooks";
import { useQuery } from "../api/hooks";
import { api } from "../api/routes";
import type { Diff } from "../api/schema";
import { plural } from "../lib/format";
import { navigate } from "../lib/route";
import type { Value } from "../lib/value";
import { Button, Field, Form, Pager } from "../ui/controls";
import { Cell, Change, heading, TxidLink } from "../ui/data";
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
        <Comparison state={state.name} keyColumns={state.key?.length ?? 0} from={from} to={to} />
      )}
    </Card>
  );
}

function Comparison({ state, keyColumns, from, to }: { state: string; keyColumns: number; from: string; to: string }) {
  const diff = useQuery(api.diff(state, { from, to, limit: MAX_ROWS }));
  const rows = useMemo(
    () => diff.data && <Differences diff={diff.data} keyColumns={keyColumns} />,
    [diff.data, keyColumns],
  );
  return (
    <Loaded from={diff} waiting="Rebuilding the state from the ledger">
      {() => rows}
    </Loaded>
  );
}

/** A row of a diff has the kind of change, the key, the old values and the new values. */
function Differences({ diff, keyColumns }: { diff: Diff; keyColumns: number }) {
  if (diff.rows.length === 0) return <Empty icon="ok" title="The rows are the same at both txids" />;
  const all = diff.columns ?? [];
  const valueColumns = (all.length - 1 - keyColumns) / 2;
  const columns = all.slice(0, all.length - valueColumns).map((column, i): Column<Value[]> => {
    if (i === 0)
      return { name: "Change", cell: ([change]) => <Badge tone={tones[String(change)]}>{String(change)}</Badge> };
    if (i <= keyColumns)
      return {
        ...heading(column, true, diff.sql_types?.[i]),
        cell: (row) => <Cell value={row[i]} type={column.type} />,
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
  return (
    <>
      <Pager>
        {diff.more && "The first "}
        {plural(diff.rows.length, "difference")} from txid {diff.from_txid} to <TxidLink txid={diff.to_txid} />
      </Pager>
      <Table label="Differences" rows={diff.rows} columns={columns} pageSize={50} />
    </>
  );
}
