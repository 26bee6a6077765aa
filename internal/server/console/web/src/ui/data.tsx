import { useState } from "preact/hooks";
import type { Column, Payload, Phases, Range } from "../api/schema";
import { bytes, dateTime, duration, NONE, partitionName, plural, sum } from "../lib/format";
import { PHASES, totalSeconds } from "../lib/health";
import { href } from "../lib/route";
import { difference, isNumeric, keyText, type Value, valueText } from "../lib/value";
import { Badge } from "./feedback";

/** Longer values are cut, so that one of them cannot make a page slow. */
const MAX_CHARACTERS = 2000;

/** One value of a row. */
export function Cell({ value = null, type }: { value: Value | undefined; type: string }) {
  if (value === null || value === "") return <span class="value absent">{value === null ? "null" : "empty"}</span>;
  const text = valueText(value).slice(0, MAX_CHARACTERS);
  let shown = text;
  if (type === "timestamp") shown = text.replace("T", " ").replace("Z", "");
  if (type === "float" && typeof value === "number" && text.length > 12) shown = roundedFloat(value);
  return (
    <span class="value" title={shown !== text || text.length > 40 ? text : undefined}>
      {shown}
    </span>
  );
}

/** One value of a key, which is shown so that a search for it finds the row. */
export function KeyCell({ value = null, type, sqlType }: { value?: Value; type: string; sqlType?: string }) {
  return <Cell value={value === null && sqlType !== "jsonb" ? null : keyText(value, type, sqlType)} type={type} />;
}

const roundedFloat = (n: number) => (Math.abs(n) >= 1 ? n.toFixed(4) : n.toPrecision(5));

/** How a value changed. A side is undefined where the row does not exist. */
export function Change({ before, after, type }: { before?: Value; after?: Value; type: string }) {
  if (before === undefined)
    return (
      <ins>
        <Cell value={after} type={type} />
      </ins>
    );
  const old = (
    <del>
      <Cell value={before} type={type} />
    </del>
  );
  if (after === undefined || JSON.stringify(before) === JSON.stringify(after)) return old;
  const delta = type === "int" || type === "decimal" ? difference(before, after) : undefined;
  return (
    <>
      {old} <span class="faint">→</span>{" "}
      <ins>
        <Cell value={after} type={type} />
      </ins>
      {delta && <span class="delta">{delta}</span>}
    </>
  );
}

/** The header and alignment of a table column that shows a column of a state. */
export function heading({ name, type, agg }: Column, isKey: boolean, sqlType?: string) {
  const kind = isKey ? "key" : isNumeric(type) ? "number" : undefined;
  const note = [isKey ? "key" : agg, sqlType || type].filter(Boolean).join(" · ");
  return { name, note, kind } as const;
}

export function PayloadText({ payload }: { payload: Payload }) {
  if (!payload) return <span class="faint">{NONE}</span>;
  return (
    <>
      <code class="payload">{payload.text}</code>
      {payload.encoding === "base64" && <Badge>base64</Badge>}
      {payload.truncated && <Badge>start of {bytes(payload.bytes)}</Badge>}
    </>
  );
}

export function TxidLink({ txid }: { txid: number }) {
  return txid > 0 ? <a href={href(["ledger", txid])}>{txid}</a> : <span class="faint">{NONE}</span>;
}

export function Time({ at }: { at?: string | null }) {
  return at ? (
    <time dateTime={at} title={at}>
      {dateTime(at)}
    </time>
  ) : (
    <span class="faint">{NONE}</span>
  );
}

/** The --series-N color of each phase. */
export const phaseColors = { plan: 8, read: 1, process: 2, commit: 3 };

/** A ledger entry is written by its commit, so it cannot hold the time of that phase. */
const LEDGER_PHASES = PHASES.filter((phase) => phase !== "commit");

/** A bar that is split by phase. It has its full width at `longest` seconds. */
export function PhaseBar({ phases, longest }: { phases: Phases; longest?: number }) {
  const total = totalSeconds(phases);
  const text = LEDGER_PHASES.map((phase) => `${phase} ${duration(phases[phase])}`).join(", ");
  const width = `${(100 * total) / (longest ?? total) || 0}%`;
  return (
    <div class="phases" role="img" aria-label={text} title={text} style={{ width }}>
      {LEDGER_PHASES.map((phase) => (
        <i key={phase} class={`series-${phaseColors[phase]}`} style={{ flexGrow: phases[phase] / total || 0 }} />
      ))}
    </div>
  );
}

export function PhaseLegend({ phases }: { phases?: Phases }) {
  return (
    <div class="legend">
      {LEDGER_PHASES.map((phase) => (
        <span key={phase}>
          <i class={`swatch series-${phaseColors[phase]}`} />
          {phase} {phases && <b>{duration(phases[phase])}</b>}
        </span>
      ))}
    </div>
  );
}

/** The link to a batch's input records, from an offset of one partition. */
export const recordsHref = (txid: number, p: { source: string; topic: string; partition: number }, offset?: number) =>
  href(["ledger", txid, "records"], { source: p.source, topic: p.topic, partition: p.partition, offset });

/** A batch's offset ranges. They enter the document only when opened, because there can be thousands. */
export function Ranges({ txid, ranges }: { txid: number; ranges: Range[] }) {
  const [open, setOpen] = useState(false);
  if (ranges.length === 0) return <span class="faint">no input</span>;
  return (
    <details class="ranges" onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary
        title={plural(
          sum(ranges, (r) => r.records),
          "record",
        )}
      >
        {plural(ranges.length, "range")}
      </summary>
      {open && (
        <ul>
          {ranges.map((r) => (
            <li key={partitionName(r)}>
              <a href={recordsHref(txid, r)}>{partitionName(r)}</a> [{r.start}, {r.end})
            </li>
          ))}
        </ul>
      )}
    </details>
  );
}
