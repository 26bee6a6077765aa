import { useQuery } from "../api/hooks";
import { api } from "../api/routes";
import type { Stall, Status, Wait } from "../api/schema";
import { dateTime, duration, epochSeconds, NONE, partitionName, plural, sentence } from "../lib/format";
import { Card } from "../ui/layout";
import { Table } from "../ui/Table";

const REFRESH_MS = 5000;
/** A step can serve hundreds of views. */
const MAX_NAMES = 6;

/** Answers "why is there no result?". It shows nothing while no result waits. */
export function Waits({ status }: { status: Status }) {
  const { data, error } = useQuery(api.waits(), REFRESH_MS);
  if (error && error.status !== 0 && status.event_times) {
    return <Card title="Waiting results" note={`They are not known. ${sentence(error.message)}`} />;
  }
  if (!data || data.waits.length === 0) return null;
  const stallOf = (wait: Wait) => status.event_times?.find(({ source }) => source === wait.source)?.stall;
  return (
    <Card title="Waiting results" note={`As of txid ${data.txid}. Times are in UTC.`}>
      <Table
        label="Waiting results"
        rows={data.waits}
        pageSize={8}
        columns={[
          { name: "Results of", kind: "text", cell: (w) => <Lines first={namesOf(w)} second={w.step} /> },
          { name: "What waits", cell: itemsOf },
          { name: "Waits for", kind: "text", cell: (w) => <Awaited wait={w} stall={stallOf(w)} /> },
          { name: "Next due", kind: "number", cell: (w) => <Due wait={w} /> },
          { name: "Watermark", kind: "number", cell: watermarkOf },
        ]}
      />
    </Card>
  );
}

function Lines({ first, second }: { first: string; second?: string | false }) {
  return (
    <>
      {first}
      {second && <small>{second}</small>}
    </>
  );
}

function namesOf({ views = [], sinks = [] }: Wait): string {
  const all = [...views, ...sinks.map((name) => `sink ${name}`)];
  const shown = all.slice(0, MAX_NAMES).join(", ");
  return all.length > MAX_NAMES ? `${shown} and ${plural(all.length - MAX_NAMES, "other")}` : shown;
}

function itemsOf({ item, count, partial, waits_for }: Wait): string {
  if (waits_for === "match") return `${item}s`;
  if (!partial) return plural(count, item);
  return count > 0 ? `at least ${plural(count, item)}` : `possibly ${item}s`;
}

/** The causes for which a later record is not what is missing. */
const obstacles: Partial<Record<Stall["cause"], string>> = {
  unreadable: "it cannot be read",
  old_records: "it delivers old records",
  no_event_times: "its event times do not count",
  backlog: "it has unprocessed records",
  open_transaction: "it has an open transaction",
};

function Awaited({ wait: { waits_for, source, held_by, error }, stall }: { wait: Wait; stall?: Stall }) {
  if (error) return <Lines first="not known" second={error} />;
  switch (waits_for) {
    case "watermark":
      if (stall?.partition && obstacles[stall.cause]) {
        return <Lines first={partitionName(stall.partition)} second={obstacles[stall.cause]} />;
      }
      if (held_by) return <Lines first={partitionName(held_by)} second="a later record in this partition" />;
      return <Lines first={source ?? "the watermark"} second={source && "it has no partition yet"} />;
    case "record":
      return <Lines first={source ?? NONE} second="a later record in any partition; all are idle" />;
    case "clock":
      return <Lines first="the clock" second={source && `it advances the watermark while ${source} is idle`} />;
    case "match":
      return <Lines first="a matching row" second="the join does not wait for the watermark" />;
    case "batch":
      return <Lines first="the next batch" />;
    case "resume":
      return <Lines first="the pipeline" second="it is paused" />;
  }
}

function Due({ wait: { due, exact, watermark, source } }: { wait: Wait }) {
  if (!due) return <span class="faint">{NONE}</span>;
  const remaining = watermark ? Math.round(epochSeconds(due) - epochSeconds(watermark)) : 0;
  const note = source ? remaining > 0 && `${duration(remaining)} after the watermark` : "by the clock";
  return <Lines first={`${dateTime(due)}${exact ? "" : " or later"}`} second={note} />;
}

function watermarkOf({ source, watermark }: Wait) {
  return watermark ? dateTime(watermark) : <span class="faint">{source ? "none yet" : NONE}</span>;
}
