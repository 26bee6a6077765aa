import { useMemo, useState } from "preact/hooks";
import { live } from "../api/live";
import type { Phases, Sample, Status } from "../api/schema";
import {
  bytes,
  compact,
  dateTime,
  duration,
  epochSeconds,
  integer,
  NONE,
  plural,
  rate,
  sentence,
  sum,
} from "../lib/format";
import { type Health, healthOf, healthOfStall, PHASES, stallsOf, totalSeconds } from "../lib/health";
import { href } from "../lib/route";
import { hasNoData } from "../lib/standby";
import { useStore } from "../lib/store";
import { Chart } from "../ui/Chart";
import { Segments } from "../ui/controls";
import { PayloadText, phaseColors, TxidLink } from "../ui/data";
import { Badge, Empty, Notice } from "../ui/feedback";
import { Card, Facts, Page, Stat, Stats } from "../ui/layout";
import { Table } from "../ui/Table";
import { Cluster } from "./Cluster";
import { Databases } from "./Databases";
import { HotKeys } from "./HotKeys";
import type { ViewProps } from "./props";
import { Sessions } from "./Sessions";
import { Waits } from "./Waits";

const SPANS = [
  ["60", "1 min"],
  ["300", "5 min"],
  ["900", "15 min"],
] as const;
/** The figures above the charts are means over this many samples. */
const RECENT = 5;
/** A chart with more samples than this shows means of neighboring ones. */
const MAX_POINTS = 75;

export function HealthNotice({ health: { tone, title, detail, remedy, record, footnote, see } }: { health: Health }) {
  const action = see && (
    <a class="button" href={href([see])}>
      Show {see}
    </a>
  );
  return (
    <Notice tone={tone} title={title} remedy={remedy} footnote={footnote} action={action}>
      {detail}
      {record && (
        <>
          <br />
          <b>The record:</b> <PayloadText payload={record.value} />
        </>
      )}
    </Notice>
  );
}

export function Overview({ status }: ViewProps) {
  const { samples, memoryLimit } = useStore(live);
  const [span, setSpan] = useState<(typeof SPANS)[number][0]>("300");
  const seesBatches = !hasNoData(status);
  const charts = useMemo(
    () => <Charts samples={samples.slice(-Number(span))} seesBatches={seesBatches} />,
    [samples, span, seesBatches],
  );
  return (
    <>
      <Stalls status={status} samples={samples} />
      <Problems status={status} />
      <Page title="Overview" actions={<Segments label="Time span" value={span} options={SPANS} onChange={setSpan} />}>
        <Figures status={status} samples={samples} memoryLimit={memoryLimit} />
        <Waits status={status} />
        {status.cluster && <Cluster cluster={status.cluster} />}
        <Databases databases={status.databases} />
        {charts}
        <div class="columns">
          <Process status={status} />
          <Outputs status={status} />
        </div>
        <Sessions status={status} />
      </Page>
    </>
  );
}

/** The stalled watermarks that the notice about health, which is above them, does not explain. */
function Stalls({ status, samples }: { status: Status; samples: Sample[] }) {
  const shown = healthOf(status, samples).stall;
  const others = stallsOf(status).filter((stall) => stall !== shown && stall.cause !== "paused");
  return (
    <>
      {others.map((stall) => (
        <HealthNotice key={stall.message} health={healthOfStall(stall)} />
      ))}
    </>
  );
}

/** Problems that do not keep batches from committing. */
function Problems({ status }: { status: Status }) {
  const failures = [
    ...(status.mirrors ?? []).map((m) => ({ title: `Offsets are not reaching ${m.name}`, error: m.error })),
    { title: "The scheduled savepoint failed", error: status.savepoints?.error },
  ];
  const fill = status.slow?.find((work) => work.txid === undefined);
  const isStall = (warning: string) => stallsOf(status).some(({ message }) => warning.startsWith(message));
  const warnings = status.warnings?.filter((warning) => !isStall(warning));
  return (
    <>
      {fill && (
        <Notice tone="info" title="A fill is running">
          {sentence(fill.message)}
        </Notice>
      )}
      {failures.map(
        ({ title, error }) =>
          error && (
            <Notice key={title} tone="warn" title={title} remedy={error.remedy}>
              {sentence(error.message)}
            </Notice>
          ),
      )}
      {warnings?.map((warning) => (
        <Notice key={warning} tone="warn" title="Warning">
          {sentence(warning)}
        </Notice>
      ))}
      <HotKeys status={status} />
      {status.histories && (
        <Notice tone="info" title="Some results have an accepted or partial history">
          {status.histories.map((h) => `${h.name} (${h.kind}) counts as written since ${h.since}.`).join(" ")}
        </Notice>
      )}
    </>
  );
}

function Figures({ status, samples, memoryLimit }: { status: Status; samples: Sample[]; memoryLimit: number }) {
  const memory = samples.at(-1)?.memory_bytes;
  return (
    <Stats>
      {hasNoData(status) ? (
        ["Committed txid", "Throughput", "Lag", "Batch time", "Watermark delay"].map((label) => (
          <Stat key={label} label={label} value={NONE} note="see the leader" />
        ))
      ) : (
        <BatchFigures status={status} samples={samples} />
      )}
      <Stat
        label="Memory"
        value={memory === undefined ? NONE : bytes(memory)}
        note={memoryLimit > 0 ? `limit ${bytes(memoryLimit)}` : "no limit"}
      />
    </Stats>
  );
}

function BatchFigures({ status, samples }: { status: Status; samples: Sample[] }) {
  const recent = samples.slice(-RECENT);
  const mean = (of: (sample: Sample) => number) => sum(recent, of) / recent.length || 0;
  const { lag = null, watermark_delay_seconds: delay = null } = samples.at(-1) ?? {};
  const throughput = mean((s) => s.records_per_second);
  const now = epochSeconds(status.started) + status.uptime_seconds;
  const age = status.committed_at ? now - epochSeconds(status.committed_at) : undefined;
  const batchTime = totalSeconds(status.batch_seconds);
  const lacksCommit = batchTime > 0 && secondsIn("commit", status.batch_seconds) === null;
  return (
    <>
      <Stat
        label="Committed txid"
        value={status.committed_txid}
        note={
          age === undefined ? "no commit since the start" : age < 2 ? "just now" : `${duration(Math.round(age))} ago`
        }
      />
      <Stat label="Throughput" value={rate(throughput)} note={`records, ${bytes(mean((s) => s.bytes_per_second))}/s`} />
      <Stat
        label="Lag"
        value={lag === null ? NONE : integer(lag)}
        note={
          lag === null && (status.role === "standby" || !status.ready) ? (
            <a href={href(["offsets"])}>see Offsets</a>
          ) : !status.ready ? (
            "records, when last known"
          ) : lag && throughput ? (
            `records, ${duration(lag / throughput)} of work`
          ) : (
            "records"
          )
        }
      />
      <Stat
        label="Batch time"
        value={batchTime > 0 ? duration(batchTime) : NONE}
        note={`${lacksCommit ? "without the commit, " : ""}${compact(mean((s) => s.batches))} batches/s`}
      />
      <Stat
        label="Watermark delay"
        value={delay === null ? NONE : duration(delay)}
        note={delay === null ? "no watermark" : "behind the clock"}
      />
    </>
  );
}

/** The time of a phase, or null if it is unknown. A standby has the times from the ledger, where that of a commit is 0. */
function secondsIn(phase: keyof Phases, times: Phases | null): number | null {
  return times === null || (phase === "commit" && times.commit === 0) ? null : times[phase];
}

/** Groups samples into the points of a chart, by the clock, so that full points do not change. */
function grouped(samples: Sample[]): Sample[][] {
  const seconds = Math.ceil(samples.length / MAX_POINTS);
  if (seconds === 1) return samples.map((sample) => [sample]);
  const groups = new Map<number, Sample[]>();
  for (const sample of samples) {
    const group = Math.floor(epochSeconds(sample.time) / seconds);
    groups.set(group, [...(groups.get(group) ?? []), sample]);
  }
  return [...groups.values()];
}

function Charts({ samples, seesBatches }: { samples: Sample[]; seesBatches: boolean }) {
  if (samples.length < 2) {
    return (
      <Card>
        <Empty icon="overview" title="No samples yet">
          A running pipeline takes one every second.
        </Empty>
      </Card>
    );
  }
  const points = grouped(samples);
  const shared = { times: points.map((group) => epochSeconds(group.at(-1)?.time ?? "")), group: "overview" };
  function series(name: string, color: number, of: (s: Sample) => number | null) {
    const known = points.map((group) => group.flatMap((sample) => of(sample) ?? []));
    return {
      name,
      color,
      values: known.map((values) => (values.length > 0 ? sum(values, Number) / values.length : null)),
    };
  }
  const throughput = [
    series("read", 1, (s) => s.records_per_second),
    series("rejected", 4, (s) => s.rejected_per_second),
  ];
  const phases = PHASES.map((phase) => series(phase, phaseColors[phase], (s) => secondsIn(phase, s.batch_seconds)));
  const delay = series("earliest source", 6, (s) => s.watermark_delay_seconds);
  const memory = [series("process", 5, (s) => s.memory_bytes), series("Go heap", 8, (s) => s.heap_bytes)];
  const memoryChart = (
    <Card title="Memory">
      <Chart {...shared} label="Memory" series={memory} format={bytes} unit="bytes" />
    </Card>
  );
  if (!seesBatches) return memoryChart;
  return (
    <div class="charts">
      <Card title="Throughput" note="records per second">
        <Chart {...shared} label="Throughput" series={throughput} format={compact} />
      </Card>
      <Card title="Lag" note="records not yet committed">
        <Chart
          {...shared}
          label="Lag"
          series={[series("all partitions", 3, (s) => s.lag)]}
          format={compact}
          unit="count"
        />
      </Card>
      <Card title="Batch time" note="mean, by phase">
        <Chart {...shared} label="Batch time by phase" series={phases} format={duration} unit="seconds" stacked />
      </Card>
      {delay.values.some((value) => value !== null) && (
        <Card title="Watermark delay">
          <Chart {...shared} label="Watermark delay" series={[delay]} format={duration} unit="seconds" />
        </Card>
      )}
      {memoryChart}
    </div>
  );
}

function Process({ status }: { status: Status }) {
  const { last_error: error, ledger, postgres } = status;
  return (
    <Card title="Process">
      <Facts
        items={{
          Uptime: `${duration(Math.round(status.uptime_seconds))}, since ${dateTime(status.started)} UTC`,
          Role: status.cluster ? (status.role === "leader" ? "master" : "worker") : status.role,
          Epoch: !hasNoData(status) && status.epoch,
          "In flight": status.in_flight.map((b) => `${b.txid} (${b.phase})`).join(", ") || "no batch",
          Ledger: ledger && `${bytes(ledger.bytes)} on disk, from txid ${ledger.first_txid}`,
          "PostgreSQL clients": postgres && `${plural(postgres.sessions.length, "session")} on ${postgres.listen}`,
          "Data directory": <code>{status.data}</code>,
          "Last error": error && !status.failing && (
            <>
              <Badge tone="ok">resolved</Badge> {error.message}
            </>
          ),
        }}
      />
    </Card>
  );
}

function Outputs({ status: { sinks = [], mirrors = [] } }: { status: Status }) {
  if (sinks.length + mirrors.length === 0) return null;
  const rows = [
    ...sinks.map((s) => ({
      ...s,
      note: s.target,
      state: (
        <>
          {plural(s.records, "record")}
          {s.waiting ? <small>{plural(s.waiting, "record")} not written yet</small> : null}
        </>
      ),
    })),
    ...mirrors.map((m) => ({
      ...m,
      note: "mirror of the offsets",
      state: <Badge tone={m.error ? "warn" : "ok"}>{m.error ? "failing" : "working"}</Badge>,
    })),
  ];
  return (
    <Card title="Sinks and mirrors">
      <Table
        label="Sinks and mirrors"
        rows={rows}
        pageSize={8}
        columns={[
          {
            name: "Name",
            kind: "text",
            cell: (r) => (
              <>
                {r.name}
                <small>{r.note}</small>
              </>
            ),
          },
          { name: "Last txid", kind: "number", cell: (r) => <TxidLink txid={r.txid} /> },
          { name: "Status", kind: "number", cell: (r) => r.state },
        ]}
      />
    </Card>
  );
}
