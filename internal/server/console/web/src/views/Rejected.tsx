import { useQuery } from "../api/hooks";
import { api } from "../api/routes";
import type { RejectedRow, Status } from "../api/schema";
import { integer, partitionName, plural, sentence } from "../lib/format";
import { href, navigate } from "../lib/route";
import { Button, Pager, Segments } from "../ui/controls";
import { PayloadText, recordsHref, TxidLink } from "../ui/data";
import { Badge, Empty, Loaded } from "../ui/feedback";
import { Card, Page, Tabs } from "../ui/layout";
import { useCursor, useKept } from "../ui/paging";
import { Table } from "../ui/Table";
import type { ViewProps } from "./props";

const PAGE_SIZE = 50;
/** The lists must keep up with the counts, which come with each status. */
const REFRESH_MS = 1000;
const DEAD_LETTERS_REFRESH_MS = 5000;
const KINDS = [
  ["", "All"],
  ["bad", "Bad"],
  ["late", "Late"],
  ["future", "Future"],
] as const;
const tones = { bad: "error", late: "warn", future: "info" } as const;

export function Rejected({ route: { path, params }, status }: ViewProps) {
  const dead = path[0] === "dead-letters";
  const kind = KINDS.find(([k]) => k === params.get("kind"))?.[0] ?? "";
  const List = dead ? DeadLetters : KeptRows;
  return (
    <Page
      title="Rejected rows"
      note="Nothing is skipped silently: each row is kept with its location and cause."
      actions={
        <Segments
          label="Kind"
          value={kind}
          options={KINDS}
          onChange={(k) => navigate(["rejected", ...path], { kind: k })}
        />
      }
    >
      <Causes causes={(status.rejected ?? []).filter((c) => kind === "" || c.kind === kind)} />
      <Tabs
        label="Where rows are kept"
        tabs={[
          { name: "Kept in _rejected", href: href(["rejected"], { kind }), current: !dead },
          { name: "Dead letters", href: href(["rejected", "dead-letters"], { kind }), current: dead },
        ]}
      />
      <List key={kind} kind={kind} />
    </Page>
  );
}

function Causes({ causes }: { causes: NonNullable<Status["rejected"]> }) {
  if (causes.length === 0) return null;
  return (
    <Card title="Causes" note="Since the process started.">
      <Table
        label="Causes"
        rows={causes}
        pageSize={10}
        columns={[
          { name: "Rows", kind: "key", cell: (c) => integer(c.count) },
          { name: "Kind", cell: (c) => <Badge tone={tones[c.kind]}>{c.kind}</Badge> },
          { name: "Step", cell: (c) => c.step },
          {
            name: "First example",
            kind: "text",
            cell: (c) => (
              <>
                {c.cause}
                <small>{c.location}</small>
              </>
            ),
          },
          causes.some((c) => c.remedy) && {
            name: "What to do",
            kind: "text",
            cell: (c) => c.remedy && sentence(c.remedy),
          },
        ]}
      />
    </Card>
  );
}

function KeptRows({ kind }: { kind: string }) {
  const { cursor, page, pager } = useCursor();
  const answer = useKept(useQuery(api.rejected({ kind, cursor, limit: PAGE_SIZE }), REFRESH_MS), page, kind);
  return (
    <Card
      title="Rows"
      note="By partition and offset."
      actions={
        <Button icon="refresh" onClick={answer.reload}>
          Refresh
        </Button>
      }
    >
      <Loaded from={answer}>
        {({ rows, next, txid }) => (
          <>
            {rows.length > 0 ? (
              <Rows rows={rows} />
            ) : (
              <Empty icon="ok" title={`No ${kind || "rejected"} rows${next ? " on this page" : ""}`} />
            )}
            <Pager {...pager(next)}>
              Page {answer.page}, as of txid <TxidLink txid={txid} />
            </Pager>
          </>
        )}
      </Loaded>
    </Card>
  );
}

function DeadLetters({ kind }: { kind: string }) {
  const answer = useQuery(api.deadLetters({ kind, limit: 4 * PAGE_SIZE }), DEAD_LETTERS_REFRESH_MS);
  return (
    <Card
      title="Dead letters"
      note="Newest first."
      actions={
        <Button icon="refresh" onClick={answer.reload}>
          Refresh
        </Button>
      }
    >
      <Loaded from={answer} waiting="Reading the dead letters">
        {({ configured, total, rows }) =>
          configured ? (
            <>
              {rows.length > 0 ? <Rows rows={rows} /> : <Empty icon="ok" title="No dead letters to show" />}
              <Pager>{plural(total, "dead letter")} in total</Pager>
            </>
          ) : (
            <Empty title="This pipeline has no dead-letter queue">
              Set <code>dead_letters</code>, and set <code>on_bad_record</code> to <code>dead_letter</code>, to send
              rejected records to a topic, a directory or a table.
            </Empty>
          )
        }
      </Loaded>
    </Card>
  );
}

function Rows({ rows }: { rows: RejectedRow[] }) {
  // A row of a later stage has no topic, and no place in a source.
  const location = (r: RejectedRow) =>
    r.topic ? (
      <a href={recordsHref(r.txid, r, r.offset)}>
        {partitionName(r)} at {r.offset}
      </a>
    ) : (
      r.source
    );
  return (
    <Table
      label="Rejected rows"
      rows={rows}
      pageSize={PAGE_SIZE}
      columns={[
        { name: "Location", cell: location },
        { name: "Txid", kind: "number", cell: (r) => <TxidLink txid={r.txid} /> },
        { name: "Kind", cell: (r) => <Badge tone={tones[r.kind]}>{r.kind}</Badge> },
        {
          name: "Cause",
          kind: "text",
          cell: (r) => (
            <>
              {r.cause}
              <small>{r.step}</small>
            </>
          ),
        },
        rows.some((r) => r.key) && { name: "Key", kind: "text", cell: (r) => <PayloadText payload={r.key} /> },
        { name: "Value", kind: "text", cell: (r) => <PayloadText payload={r.value} /> },
      ]}
    />
  );
}
