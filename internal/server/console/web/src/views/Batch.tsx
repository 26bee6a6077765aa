import { useQuery } from "../api/hooks";
import { api } from "../api/routes";
import type { Catalog, LedgerEntry, Records } from "../api/schema";
import { bytes, dateTime, duration, integer, partitionName, plural, preciseTime } from "../lib/format";
import { totalSeconds } from "../lib/health";
import { href, navigate } from "../lib/route";
import { purposeOf } from "../lib/usage";
import { Button, Pager, Select } from "../ui/controls";
import { PayloadText, PhaseBar, PhaseLegend, recordsHref, Time } from "../ui/data";
import { Empty, Loaded, Notice } from "../ui/feedback";
import { Card, Facts, Page, Stat, Stats, Tabs } from "../ui/layout";
import { Table } from "../ui/Table";
import type { ViewProps } from "./props";

const RECORDS_PER_PAGE = 50;

export function Batch({ txid, route, status, catalog }: ViewProps & { txid: string }) {
  const entry = useQuery(api.batch(txid));
  const n = Number(txid);
  const tab = route.path.slice(1, 2);
  const showsRecords = tab[0] === "records";
  const step = (by: number) => () => navigate(["ledger", n + by, ...tab]);
  return (
    <Page
      title={
        <>
          <a href={href(["ledger"])}>Ledger</a> <span class="faint">/</span> Batch {txid}
        </>
      }
      note={entry.data && `Committed at ${preciseTime(entry.data.committed)} UTC`}
      actions={
        <>
          <Button icon="left" title="Previous batch" disabled={!(n > 1)} onClick={step(-1)} />
          <Button icon="right" title="Next batch" disabled={!(n < status.committed_txid)} onClick={step(1)} />
        </>
      }
    >
      <Tabs
        label="Batch"
        tabs={[
          { name: "Summary", href: href(["ledger", txid]), current: !showsRecords },
          { name: "Input records", href: href(["ledger", txid, "records"]), current: showsRecords },
        ]}
      />
      <Loaded from={entry}>
        {(e) => (showsRecords ? <Input entry={e} params={route.params} /> : <Summary entry={e} catalog={catalog} />)}
      </Loaded>
    </Page>
  );
}

function Summary({ entry: e, catalog }: { entry: LedgerEntry; catalog: Catalog }) {
  return (
    <>
      {(e.reset || e.migrated) && (
        <Notice tone="info" title="An operator's command made this batch">
          {e.migrated?.join("\n") ??
            (e.imported ? `Imported from ${e.imported}.` : "It reset offsets or imported data.")}
        </Notice>
      )}
      <Stats>
        <Stat
          label="Records"
          value={integer(e.records)}
          note={`${bytes(e.bytes)}${e.filtered ? `, ${integer(e.filtered)} filtered out` : ""}`}
        />
        <Stat
          label="Rejected"
          value={integer(e.rejected + e.late + e.future)}
          note={`${integer(e.rejected)} bad, ${integer(e.late)} late, ${integer(e.future)} future`}
        />
        <Stat label="Attempts" value={e.attempts} note={`committed as attempt ${e.attempt}`} />
        <Stat label="Batch time" value={duration(totalSeconds(e.took_seconds))} note="without the commit" />
      </Stats>
      <Card title="Time by phase">
        <div class="card-body">
          <PhaseBar phases={e.took_seconds} />
          <PhaseLegend phases={e.took_seconds} />
        </div>
      </Card>
      <Card title="Offset ranges" note="The end is exclusive.">
        {e.ranges.length === 0 ? (
          <NoInput />
        ) : (
          <Table
            label="Offset ranges"
            rows={e.ranges}
            pageSize={25}
            columns={[
              { name: "Partition", kind: "key", cell: (r) => <a href={recordsHref(e.txid, r)}>{partitionName(r)}</a> },
              { name: "Start", kind: "number", cell: (r) => r.start },
              { name: "End", kind: "number", cell: (r) => r.end },
              { name: "Records", kind: "number", cell: (r) => integer(r.records), rank: (r) => r.records },
              { name: "Size", kind: "number", cell: (r) => bytes(r.bytes), rank: (r) => r.bytes },
              e.ranges.some((r) => r.event_time) && { name: "Event time", cell: (r) => <Time at={r.event_time} /> },
              { name: "Digest", cell: (r) => <code>{r.digest}</code> },
            ]}
          />
        )}
      </Card>
      <div class="columns">
        <Effects entry={e} catalog={catalog} />
        <Card title="Recorded for replay">
          <Facts
            items={{
              "Batch timestamp": preciseTime(e.time),
              Watermarks: e.watermarks?.map((w) => (
                <div key={w.source}>
                  {w.source}: {w.time ? dateTime(w.time) : "none"}
                </div>
              )),
              "Idle partitions": e.idle && plural(e.idle.length, "partition"),
              "New partitions": e.joined && plural(e.joined.length, "partition"),
              Tables: e.statics?.map((s) => `${s.name} (${plural(s.rows, "row")})`).join(", "),
              "Digest chain": <code>{e.chain}</code>,
              Plan: <code>{e.plan}</code>,
              "Random seed": <code>{e.seed}</code>,
              "Semantics version": e.semantics,
              Build: e.build,
            }}
          />
        </Card>
      </div>
      {e.refusals && (
        <Card title="Rows that a database refused">
          <Table
            label="Refused rows"
            rows={e.refusals}
            columns={[
              { name: "Destination", kind: "key", cell: (r) => r.sink ?? r.state },
              { name: "Key", kind: "text", cell: (r) => <code>{r.key}</code> },
              { name: "Cause", kind: "text", cell: (r) => r.cause },
            ]}
          />
        </Card>
      )}
    </>
  );
}

function NoInput() {
  return <Empty title="This batch read no records">It closed windows, fired timers or recorded a change.</Empty>;
}

function Effects({ entry: { txid, states, sinks = [] }, catalog }: { entry: LedgerEntry; catalog: Catalog }) {
  const compare = (state: string) => href(["states", state, "compare"], { from: txid - 1, to: txid });
  const rows = [
    ...states.map((s) => ({
      name: <a href={compare(s.state)}>{purposeOf(s.state, catalog) ?? s.state}</a>,
      kind: catalog.relations.find((r) => r.name === s.state)?.kind ?? "state",
      n: s.writes,
      digest: s.digest,
    })),
    ...sinks.map((s) => ({ name: s.sink, kind: "sink", n: s.records, digest: s.digest })),
  ];
  return (
    <Card title="Output" note="Select a state to see the rows that changed.">
      {rows.length === 0 ? (
        <Empty title="This batch wrote nothing" />
      ) : (
        <Table
          label="Output"
          rows={rows}
          columns={[
            { name: "Name", kind: "text", cell: (r) => r.name },
            { name: "Kind", cell: (r) => r.kind },
            { name: "Rows", kind: "number", cell: (r) => integer(r.n) },
            { name: "Digest", cell: (r) => <code>{r.digest}</code> },
          ]}
        />
      )}
    </Card>
  );
}

function Input({ entry: { txid, ranges }, params }: { entry: LedgerEntry; params: URLSearchParams }) {
  const index = ranges.findIndex(
    (r) =>
      r.source === params.get("source") &&
      r.topic === params.get("topic") &&
      `${r.partition}` === params.get("partition"),
  );
  const range = ranges[Math.max(0, index)];
  if (!range)
    return (
      <Card>
        <NoInput />
      </Card>
    );
  const offset = Number(params.get("offset") ?? range.start);
  return (
    <Card>
      <div class="form">
        <Select
          label="Partition"
          value={recordsHref(txid, range)}
          options={ranges.map((r) => [recordsHref(txid, r), `${partitionName(r)} (${integer(r.records)})`])}
          onChange={(to) => location.assign(to)}
        />
        <p class="controls hint">Reread from the source, and checked against the ledger's digest.</p>
      </div>
      <RangeRecords txid={txid} range={range} offset={offset} />
    </Card>
  );
}

function RangeRecords({ txid, range, offset }: { txid: number; range: LedgerEntry["ranges"][number]; offset: number }) {
  const { source, topic, partition } = range;
  const records = useQuery(api.records(txid, { source, topic, partition, offset, limit: RECORDS_PER_PAGE }));
  const goTo = (to: number) => () => location.assign(recordsHref(txid, range, to));
  return (
    <Loaded from={records} waiting="Rereading the records from the source">
      {({ records, more }) => (
        <>
          {records.length === 0 ? (
            <Empty title="The range has no records from this offset" />
          ) : (
            <RecordTable records={records} />
          )}
          <Pager
            names={["First", "Next"]}
            previous={offset > range.start ? goTo(range.start) : undefined}
            next={more ? goTo((records.at(-1)?.offset ?? offset) + 1) : undefined}
          >
            From offset {offset} of the range [{range.start}, {range.end})
          </Pager>
        </>
      )}
    </Loaded>
  );
}

function RecordTable({ records }: { records: Records["records"] }) {
  return (
    <Table
      label="Input records"
      rows={records}
      columns={[
        { name: "Offset", kind: "key", cell: (r) => r.offset },
        records.some((r) => r.timestamp) && { name: "Timestamp", cell: (r) => <Time at={r.timestamp} /> },
        records.some((r) => r.key) && { name: "Key", kind: "text", cell: (r) => <PayloadText payload={r.key} /> },
        { name: "Value", kind: "text", cell: (r) => <PayloadText payload={r.value} /> },
        records.some((r) => r.headers?.length) && {
          name: "Headers",
          kind: "text",
          cell: (r) =>
            r.headers?.map((h, i) => (
              <div key={i}>
                <b>{h.key}</b> <PayloadText payload={h.value} />
              </div>
            )),
        },
      ]}
    />
  );
}
