import { useMemo, useState } from "preact/hooks";
import { useQuery } from "../api/hooks";
import { api } from "../api/routes";
import type { Finding, MirroredOffset, Offsets as OffsetsAnswer } from "../api/schema";
import { dateTime, duration, epochSeconds, integer, NONE, partitionName, plural, sentence, sum } from "../lib/format";
import { Button, Filter } from "../ui/controls";
import { TxidLink } from "../ui/data";
import { Badge, Empty, Loaded, Meter, Notice } from "../ui/feedback";
import { Icon } from "../ui/Icon";
import { Card, Page, Stat, Stats } from "../ui/layout";
import { Table } from "../ui/Table";
import { Databases } from "./Databases";

type Partition = OffsetsAnswer["partitions"][number];

const PAGE_SIZE = 25;

export function Offsets() {
  const offsets = useQuery(api.offsets(), 5000);
  const [filter, setFilter] = useState("");
  const partitions = useMemo(
    () => offsets.data && <Partitions offsets={offsets.data} filter={filter} setFilter={setFilter} />,
    [offsets.data, filter],
  );
  return (
    <Page
      title="Offsets"
      note="The committed offsets decide. The consumer group and ZooKeeper mirror them, and may lag."
    >
      <Loaded from={offsets}>{() => partitions}</Loaded>
      <Doctor />
    </Page>
  );
}

interface PartitionsProps {
  offsets: OffsetsAnswer;
  filter: string;
  setFilter: (text: string) => void;
}

function Partitions({ offsets, filter, setFilter }: PartitionsProps) {
  const { txid, errors } = offsets;
  // The end of a partition that cannot be read is out of date, so its lag is unknown.
  const partitions = offsets.partitions.map((p) => (p.error ? { ...p, lag: -1 } : p));
  const known = partitions.filter((p) => p.lag >= 0);
  const worst = known.reduce<Partition | undefined>((a, b) => (a && a.lag >= b.lag ? a : b), undefined);
  const maxLag = worst?.lag ?? 0;
  const failing = partitions.filter((p) => p.error).length;
  const exact = partitions.filter((p) => partitionName(p) === filter);
  const rows = exact.length > 0 ? exact : partitions.filter((p) => partitionName(p).includes(filter));
  const latest = latestBySource(partitions);
  const behind = ({ source, event_time: time }: Partition) =>
    time?.latest ? (latest.get(source) ?? 0) - epochSeconds(time.latest) : 0;
  const holders = partitions.filter((p) => p.event_time?.holds_watermark);
  const mirror = (name: string, field: "group" | "zookeeper") =>
    partitions.some((p) => p[field]) &&
    ({ name, kind: "number", cell: (p: Partition) => <Mirrored offset={p[field]} committed={p.committed} /> } as const);

  return (
    <>
      {errors.map((error) => (
        <Notice key={error.message} tone="warn" title="Some offsets could not be read" remedy={error.remedy}>
          {sentence(error.message)}
        </Notice>
      ))}
      <Stats>
        <Stat
          label="Partitions"
          value={integer(partitions.length)}
          note={failing > 0 ? `${integer(failing)} failing` : "none failing"}
        />
        <Stat
          label="Total lag"
          value={worst ? integer(sum(known, (p) => p.lag)) : NONE}
          note={
            known.length < partitions.length
              ? `unknown for ${plural(partitions.length - known.length, "partition")}`
              : "records"
          }
        />
        <Stat
          label="Largest lag"
          value={worst ? integer(maxLag) : NONE}
          note={worst && maxLag > 0 && partitionName(worst)}
        />
        <Stat label="As of txid" value={txid || NONE} />
      </Stats>
      <Databases databases={offsets.databases} />
      <Card title="Partitions" actions={<Filter label="Filter partitions" value={filter} onChange={setFilter} />}>
        {partitions.length > PAGE_SIZE && holders.length > 0 && <Holders partitions={holders} onPick={setFilter} />}
        {partitions.length > PAGE_SIZE && <Heatmap partitions={partitions} maxLag={maxLag} onPick={setFilter} />}
        {rows.length === 0 ? (
          <Empty title={filter ? "No partition matches the filter" : "No partition has been opened yet"} />
        ) : (
          <Table
            label="Partitions"
            rows={rows}
            pageSize={PAGE_SIZE}
            columns={[
              { name: "Partition", kind: "key", cell: partitionName },
              {
                name: "Lag",
                kind: "number",
                cell: (p) => (
                  <>
                    {p.lag < 0 ? <Offset value={p.lag} /> : integer(p.lag)}
                    <Meter fraction={p.lag / maxLag} />
                  </>
                ),
                rank: (p) => p.lag,
              },
              latest.size > 0 && {
                name: "Event time",
                kind: "number",
                cell: (p) => <EventTime time={p.event_time} behind={behind(p)} />,
                rank: (p) => (p.event_time?.holds_watermark ? Number.MAX_VALUE : behind(p)),
              },
              { name: "Committed", kind: "number", cell: (p) => <Offset value={p.committed} /> },
              mirror("Kafka group", "group"),
              mirror("ZooKeeper", "zookeeper"),
              {
                name: "Log end",
                kind: "number",
                cell: (p) => (
                  <>
                    <Offset value={Math.max(p.end, p.log_end)} />
                    {p.end >= 0 && p.log_end > p.end && <small>open transaction at {p.end}</small>}
                  </>
                ),
              },
              { name: "Last batch", kind: "number", cell: (p) => <TxidLink txid={p.txid} /> },
              failing > 0 && {
                name: "Error",
                kind: "text",
                cell: (p) => <span class="toned error">{p.error}</span>,
                rank: (p) => (p.error ? 1 : 0),
              },
            ]}
          />
        )}
      </Card>
    </>
  );
}

/** The latest event time of each source that has event time, in seconds since 1970. */
function latestBySource(partitions: Partition[]): Map<string, number> {
  const latest = new Map<string, number>();
  for (const { source, event_time: time } of partitions) {
    if (!time) continue;
    const seconds = time.latest ? epochSeconds(time.latest) : -Infinity;
    latest.set(source, Math.max(seconds, latest.get(source) ?? -Infinity));
  }
  return latest;
}

/** `behind` is the number of seconds to the latest partition of the same source. */
function EventTime({ time, behind }: { time: Partition["event_time"]; behind: number }) {
  if (!time) return <span class="faint">{NONE}</span>;
  const note = [time.idle && "idle", behind >= 1 && `${duration(Math.round(behind))} behind`]
    .filter(Boolean)
    .join(", ");
  return (
    <>
      {time.latest ? dateTime(time.latest) : <span class="faint">no record yet</span>}
      {note && <small>{note}</small>}
      {time.holds_watermark && (
        <small>
          <Badge tone="info">holds the watermark</Badge>
        </small>
      )}
    </>
  );
}

/** Leads to the partitions that hold the watermarks, which may be on any page of the table. */
function Holders({ partitions, onPick }: { partitions: Partition[]; onPick: (name: string) => void }) {
  return (
    <p class="legend">
      {partitions.length === 1 ? "The watermark is held by" : "The watermarks are held by"}
      {partitions
        .slice(0, PAGE_SIZE)
        .map(partitionName)
        .map((name) => (
          <Button key={name} onClick={() => onPick(name)}>
            {name}
          </Button>
        ))}
    </p>
  );
}

function Offset({ value }: { value: number }) {
  return value < 0 ? <span class="faint">unknown</span> : <span>{value}</span>;
}

function Mirrored({ offset, committed }: { offset?: MirroredOffset; committed: number }) {
  if (!offset) return <span class="faint">{NONE}</span>;
  return (
    <>
      {offset.by && <Badge tone="warn">written by {offset.by}</Badge>}
      {offset.next < committed && <span class="faint">({integer(committed - offset.next)} behind)</span>} {offset.next}
    </>
  );
}

/** One square for each partition, so that a few slow ones stand out among a thousand. The table has the same data. */
function Heatmap(props: { partitions: Partition[]; maxLag: number; onPick: (name: string) => void }) {
  return (
    <>
      <div class="heatmap" aria-hidden="true">
        {props.partitions.map((p) => (
          <button
            key={partitionName(p)}
            type="button"
            tabIndex={-1}
            class={p.error ? "error" : undefined}
            style={{ "--heat": `${p.error ? 100 : (100 * Math.max(0, p.lag)) / props.maxLag || 0}%` }}
            title={`${partitionName(p)}: ${p.error ?? `lag ${p.lag < 0 ? "unknown" : integer(p.lag)}`}`}
            onClick={() => props.onPick(partitionName(p))}
          />
        ))}
      </div>
      <p class="legend">One square for each partition. The stronger its color, the larger its lag.</p>
    </>
  );
}

function Doctor() {
  const [round, setRound] = useState(0);
  return (
    <Card
      title="Doctor"
      note="Checks of the servers that the pipeline uses."
      actions={
        <Button icon="refresh" onClick={() => setRound(round + 1)}>
          Check again
        </Button>
      }
    >
      <Findings key={round} />
    </Card>
  );
}

const severity = { error: 0, warn: 1, ok: 2 };

function Findings() {
  const bySeverity = (a: Finding, b: Finding) => severity[a.level] - severity[b.level];
  return (
    <Loaded from={useQuery(api.doctor())} waiting="Checking the servers">
      {(findings) =>
        findings.length === 0 ? (
          <Empty icon="ok" title="There is nothing to check" />
        ) : (
          <ul class="findings">
            {findings.toSorted(bySeverity).map((f, i) => (
              <li key={i} class={f.level}>
                <span role="img" aria-label={f.level}>
                  <Icon name={f.level} />
                </span>
                <div>
                  <b>{f.subject}:</b> <span>{f.text}</span>
                  {f.remedy && <p>What to do: {sentence(f.remedy)}</p>}
                </div>
              </li>
            ))}
          </ul>
        )
      }
    </Loaded>
  );
}
