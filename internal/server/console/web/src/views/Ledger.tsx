import { useEffect, useState } from "preact/hooks";
import { get } from "../api/client";
import { useAction, useQuery } from "../api/hooks";
import { api } from "../api/routes";
import type { Batches } from "../api/schema";
import { bytes, dateTime, duration, integer, plural, preciseTime, utcTime } from "../lib/format";
import { totalSeconds } from "../lib/health";
import { href, navigate } from "../lib/route";
import { Button, Field, Form, Pager, Segments } from "../ui/controls";
import { PhaseBar, PhaseLegend, recordsHref, TxidLink } from "../ui/data";
import { Badge, Empty, Failure, Loaded } from "../ui/feedback";
import { Card, Page } from "../ui/layout";
import { useKept } from "../ui/paging";
import { Table } from "../ui/Table";
import { Batch } from "./Batch";
import type { ViewProps } from "./props";

type Summary = Batches["batches"][number];

const PAGE_SIZE = 60;
const SEARCHES = [
  ["offset", "Offset"],
  ["time", "Time"],
  ["txid", "Txid"],
] as const;

export function Ledger(props: ViewProps) {
  const [txid] = props.route.path;
  if (txid) return <Batch {...props} txid={txid} />;
  return <BatchList to={props.route.params.get("to") ?? undefined} committed={props.status.committed_txid} />;
}

function BatchList({ to, committed }: { to?: string; committed: number }) {
  const [following, setFollowing] = useState(false);
  const follows = following && to === undefined;
  const batches = useKept(useQuery(api.batches({ to, limit: PAGE_SIZE }), follows ? 2000 : undefined));
  const missesFirst = batches.data?.last_txid === 0 && committed > 0;
  // biome-ignore lint/correctness/useExhaustiveDependencies: an empty list is replaced once, after the first commit
  useEffect(() => {
    if (missesFirst) batches.reload();
  }, [missesFirst]);
  function toggle() {
    setFollowing(!follows);
    navigate(["ledger"]);
  }
  return (
    <Page
      title="Ledger"
      note="Every committed batch, with the exact input that it read. Times are in UTC."
      actions={
        <Button icon="overview" pressed={follows} onClick={toggle}>
          Follow live
        </Button>
      }
    >
      <Find />
      <Loaded from={batches}>{(page) => <BatchPage page={page} committed={committed} />}</Loaded>
    </Page>
  );
}

function Find() {
  const [by, setBy] = useState<(typeof SEARCHES)[number][0]>("offset");
  const search = useAction();

  async function find(values: (name: string) => string[]) {
    const value = (name: string) => values(name)[0]?.trim();
    if (by === "txid") return navigate(["ledger", value("txid") ?? ""]);
    if (by === "time") {
      const { txid } = await get(api.findBatch({ time: utcTime(value("time") ?? "") }));
      return navigate(["ledger", txid]);
    }
    const [source, topic, partition, offset] = ["source", "topic", "partition", "offset"].map(value);
    const { txid, ranges, found_range = -1 } = await get(api.findBatch({ source, topic, partition, offset }));
    const range = ranges[found_range];
    location.hash = range ? recordsHref(txid, range, Number(offset)) : href(["ledger", txid]);
  }

  return (
    <Card title="Find a batch" actions={<Segments label="Find by" value={by} options={SEARCHES} onChange={setBy} />}>
      <Form key={by} onSubmit={(values) => search.run(() => find(values))}>
        {by === "offset" && (
          <>
            <Field label="Source" name="source" placeholder="any" />
            <Field label="Topic or file" name="topic" placeholder="any" />
            <Field label="Partition" name="partition" placeholder="any, a number or a name" />
            <Field label="Offset" name="offset" whole required />
          </>
        )}
        {by === "time" && <TimeField />}
        {by === "txid" && <Field label="Txid" name="txid" whole required />}
        <Button icon="search" disabled={search.busy}>
          Find
        </Button>
      </Form>
      <Failure error={search.error} />
    </Card>
  );
}

/** It begins with the time at which it appears. */
function TimeField() {
  const [now] = useState(() => dateTime(new Date().toISOString()));
  return <Field label="Last committed at (UTC)" name="time" initial={now} required />;
}

function BatchPage({ page, committed }: { page: Batches; committed: number }) {
  const { batches, first_txid } = page;
  const last_txid = Math.max(page.last_txid, committed);
  const [newest, oldest] = [batches[0], batches.at(-1)];
  if (!newest || !oldest) {
    return (
      <Card>
        <Empty
          icon="ledger"
          title={last_txid === 0 ? "No batch has committed yet" : "These batches are not in the ledger"}
        >
          {last_txid === 0 ? (
            "A batch begins when a source has records."
          ) : (
            <a href={href(["ledger"])}>Show the newest batches</a>
          )}
        </Empty>
      </Card>
    );
  }
  const longest = Math.max(...batches.map((b) => totalSeconds(b.took_seconds)));
  const newer = newest.txid + PAGE_SIZE;
  return (
    <Card
      title={`Batches ${oldest.txid} to ${newest.txid}`}
      note="Records per batch. Amber marks retries and rejected rows."
    >
      <Timeline batches={batches.toReversed()} />
      <div class="timeline-axis">
        <span>{dateTime(oldest.committed)}</span>
        <span>{dateTime(newest.committed)}</span>
      </div>
      <Pager
        names={["Older", "Newer"]}
        previous={oldest.txid > first_txid ? () => navigate(["ledger"], { to: oldest.txid - 1 }) : undefined}
        next={newest.txid < last_txid ? () => navigate(["ledger"], { to: newer < last_txid && newer }) : undefined}
      >
        <PhaseLegend />
      </Pager>
      <Table
        label="Batches"
        rows={batches}
        columns={[
          { name: "Txid", kind: "key", cell: (b) => <TxidLink txid={b.txid} /> },
          { name: "Committed", cell: (b) => preciseTime(b.committed) },
          { name: "Records", kind: "number", cell: (b) => integer(b.records), rank: (b) => b.records },
          { name: "Size", kind: "number", cell: (b) => bytes(b.bytes) },
          { name: "Writes", kind: "number", cell: (b) => integer(b.writes) },
          {
            name: "Time",
            kind: "number",
            cell: (b) => duration(totalSeconds(b.took_seconds)),
            rank: (b) => totalSeconds(b.took_seconds),
          },
          {
            name: "Phases",
            cell: (b) => (
              <div class="phases-track">
                <PhaseBar phases={b.took_seconds} longest={longest} />
              </div>
            ),
          },
          {
            name: "Notes",
            cell: (b) => (
              <>
                {b.attempts > 1 && <Badge tone="warn">{b.attempts} attempts</Badge>}
                {b.rejected > 0 && <Badge tone="warn">{integer(b.rejected)} rejected</Badge>}
                {b.reset && <Badge tone="info">manual change</Badge>}
              </>
            ),
          },
        ]}
      />
    </Card>
  );
}

/** The table has the same links, so the bars stay out of the tab order. */
function Timeline({ batches }: { batches: Summary[] }) {
  const most = Math.max(1, ...batches.map((b) => b.records));
  return (
    <div class="timeline">
      {batches.map((b) => {
        const text = `Batch ${b.txid}: ${plural(b.records, "record")}`;
        return (
          <a key={b.txid} href={href(["ledger", b.txid])} tabIndex={-1} title={text} aria-label={text}>
            <i
              class={b.attempts > 1 || b.rejected > 0 ? "series-3" : "series-1"}
              style={{ height: `${(100 * b.records) / most}%` }}
            />
          </a>
        );
      })}
    </div>
  );
}
