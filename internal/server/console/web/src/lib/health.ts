import type { Cluster, InputRecord, Phases, Sample, Stall, Status } from "../api/schema";
import { duration, epochSeconds, integer, partitionName, percent, plural, rate, sentence, sum } from "./format";

export const PHASES = ["plan", "read", "process", "commit"] as const;

export const totalSeconds = (phases: Phases): number => sum(PHASES, (phase) => phases[phase]);

/** The answer to "is it healthy, is it keeping up, and if not, why?". */
export interface Health {
  tone: "ok" | "warn" | "error" | "info";
  /** One or two words. */
  label: string;
  title: string;
  detail: string;
  remedy?: string;
  /** The input record that has stopped the pipeline. */
  record?: InputRecord;
  footnote?: string;
  /** The view that shows more. */
  see?: "pipeline" | "offsets";
  /** The stall that it describes. */
  stall?: Stall;
}

/** A lag of less than this much work counts as keeping up. */
const BEHIND_SECONDS = 5;
/** The trend of the lag is taken over this many samples. */
const TREND_SAMPLES = 10;
const STALLED_SECONDS = 60;
/** There can be a reason for each partition. */
const MAX_REASONS = 3;

const slowPhaseAdvice: Record<keyof Phases, string> = {
  plan: "check how quickly the brokers answer, and whether batch.interval holds batches back",
  read: "check the brokers and the network, and give the process more cores if decoding is the limit",
  process: "find the busiest operator in the pipeline graph, or give the process more cores",
  commit: "check the disk and the sinks, or raise batch.max_records so that fewer commits are needed",
};

/** A worker's status, with what only the master of its cluster knows. A problem of the worker itself comes first. */
export function withMaster(own: Status): Status {
  const master = own.cluster?.master_status;
  if (!master) return own;
  const { mirrors, sinks, savepoints, ledger, rejected, batch_seconds } = master;
  const failed = own.failing || !master.last_error ? own : master;
  return {
    ...own,
    ...{ mirrors, sinks, savepoints, ledger, rejected, batch_seconds },
    slow: master.slow ?? own.slow,
    event_times: master.event_times ?? own.event_times,
    ready: own.ready && master.ready,
    reasons: [...new Set([...(own.reasons ?? []), ...(master.reasons ?? [])])],
    warnings: [...new Set([...(own.warnings ?? []), ...(master.warnings ?? [])])],
    // During a pause, the worker also lists the batches that its own copy of the ledger lacks.
    in_flight: own.paused ? own.in_flight : master.in_flight,
    failing: failed.failing,
    last_error: failed.last_error,
  };
}

export function healthOf(status: Status, samples: Sample[]): Health {
  const error = status.failing ? status.last_error : undefined;
  if (error) {
    const stopped = error.kind === "permanent";
    const since = error.since ? epochSeconds(status.started) + status.uptime_seconds - epochSeconds(error.since) : 0;
    const retrying = since >= 1 ? `Failing for ${duration(Math.round(since))}, and retrying` : "Failing, and retrying";
    return {
      tone: "error",
      label: stopped ? "Stopped" : "Failing",
      title: `${stopped ? "Stopped by a permanent error" : retrying} (${error.code})`,
      detail: sentence(error.message),
      remedy: error.remedy,
      record: error.record,
      footnote: slowBatch(status)?.detail,
    };
  }
  if (status.stopping) {
    return { tone: "info", label: "Stopping", title: "Shutting down", detail: "The batches in flight still commit." };
  }
  if (status.role === "standby" && !status.cluster) {
    const detail = "This process takes over when the leader releases the lock.";
    return { tone: "info", label: "Standby", title: "Waiting as a standby", detail };
  }
  if (status.paused) {
    const done = status.in_flight.length === 0;
    return {
      tone: "info",
      label: done ? "Paused" : "Pausing",
      title: done ? `Paused after txid ${status.committed_txid}` : "Pausing once the batches in flight have committed",
      detail: "No batch begins until the pipeline is resumed or restarted.",
      remedy: stallsOf(status)[0]?.remedy,
    };
  }
  const waiting = (status.cluster && slotsMissing(status.cluster)) ?? slowBatch(status);
  if (waiting) return waiting;
  if (!status.ready) {
    const reasons = status.reasons ?? [];
    const lines = reasons.slice(0, MAX_REASONS).map(sentence);
    if (reasons.length > MAX_REASONS) lines.push(`And ${integer(reasons.length - MAX_REASONS)} more.`);
    return { tone: "warn", label: "Not ready", title: "Not ready", detail: lines.join("\n"), see: "offsets" };
  }
  if (status.role === "standby" && !status.cluster?.master_status) {
    const detail = `This is a worker. The master, ${status.cluster?.master}, shows whether the cluster keeps up.`;
    return impairedViews(status) ?? { tone: "ok", label: "Healthy", title: "All slots are ready", detail };
  }
  const own = loading(status) ?? stall(status, samples) ?? impairedViews(status) ?? pace(samples);
  const held = heldBack(status);
  // Catching up does not end a stall that needs attention.
  if (own.tone === "info") return held ?? own;
  return own.tone === "ok" ? (lateViews(status) ?? held ?? own) : own;
}

/** What is known about a daemon that no longer answers. `ended` says that `last` is the status with which it closed. */
export function healthAfter(last: Status | undefined, ended: boolean): Health {
  const reconnects = "The console reconnects when the daemon is back.";
  const error = last?.failing ? last.last_error : undefined;
  if (error) {
    const stopped = error.kind === "permanent";
    const state = ended ? "The process has exited." : "The daemon no longer answers.";
    return {
      tone: "error",
      label: stopped ? "Stopped" : "Disconnected",
      title: `${stopped ? "Stopped by a permanent error" : "Disconnected while failing"} (${error.code})`,
      detail: sentence(error.message),
      remedy: error.remedy,
      record: error.record,
      footnote: `${state} What you see is as of txid ${last?.committed_txid}. ${reconnects}`,
    };
  }
  if (ended) {
    const detail = `It stopped without an error after txid ${last?.committed_txid}. ${reconnects}`;
    return { tone: "info", label: "Stopped", title: "The daemon has shut down", detail };
  }
  return {
    tone: "error",
    label: "Disconnected",
    title: "Disconnected: what you see may be out of date",
    detail: `The daemon does not answer, and has reported no failure. ${reconnects}`,
    remedy: "check that it is running and that this browser can reach it; if it has crashed, its log has the cause",
  };
}

function slowBatch({ slow = [] }: Status): Health | undefined {
  const batch = slow.find((work) => work.txid !== undefined);
  if (!batch) return undefined;
  return {
    tone: "warn",
    label: "Slow batch",
    title: "All results wait for one batch",
    detail: sentence(batch.message),
  };
}

function loading({ databases = [] }: Status): Health | undefined {
  const lines = databases.flatMap((d) => (d.loading ? [sentence(d.loading)] : []));
  if (lines.length === 0) return undefined;
  return { tone: "info", label: "Loading", title: "Loading tables", detail: lines.join("\n"), see: "offsets" };
}

type ViewStatus = NonNullable<Status["impaired_views"]>[number];

/** The views and sinks that have one of some statuses in tridentd.views. */
export const viewsThatAre = ({ impaired_views = [] }: Status, ...statuses: string[]): ViewStatus[] =>
  impaired_views.filter((view) => statuses.includes(view.status));

function warningOf(views: ViewStatus[], label: string, title: string): Health | undefined {
  if (views.length === 0) return undefined;
  const lines = views.slice(0, MAX_REASONS).map(({ name, status, cause }) => `${name}: ${cause ?? status}`);
  if (views.length > MAX_REASONS) lines.push(`And ${integer(views.length - MAX_REASONS)} more.`);
  return { tone: "warn", label, title, detail: lines.join("\n"), see: "pipeline" };
}

function impairedViews(status: Status): Health | undefined {
  const failed = viewsThatAre(status, "failed", "suspended");
  const allFailOnRows = failed.every(({ name }) => status.failed_views?.some((view) => view.name === name));
  if (!allFailOnRows) return warningOf(failed, "View failed", `${plural(failed.length, "view")} cannot be read`);
  const held = viewsThatAre(status, "held");
  return failedViews(status) ?? warningOf(held, "Sink held", `No rows are written to ${plural(held.length, "sink")}`);
}

function lateViews(status: Status): Health | undefined {
  const late = viewsThatAre(status, "stale", "loading", "drifted");
  return warningOf(late, "Not current", `${plural(late.length, "view")} may differ from the sources`);
}

export const stallsOf = ({ event_times = [] }: Status): Stall[] => event_times.flatMap((source) => source.stall ?? []);

/** The daemon decides the cause, and whether it needs attention. */
export function healthOfStall(stall: Stall): Health {
  const { partition, needs_attention, message, remedy } = stall;
  return {
    tone: needs_attention ? "warn" : "info",
    label: "Held back",
    title: partition ? `${partitionName(partition)} holds the watermark back` : "Results wait for the watermark",
    detail: sentence(message),
    remedy,
    see: "offsets",
    stall,
  };
}

function heldBack(status: Status): Health | undefined {
  const fault = stallsOf(status).find((stall) => stall.needs_attention);
  return fault && healthOfStall(fault);
}

function failedViews({ failed_views: views = [] }: Status): Health | undefined {
  if (views.length === 0) return undefined;
  const lines = views.slice(0, MAX_REASONS).map(({ name, rows, row, cause }) => {
    const more = rows > 1 ? ` (and ${plural(rows - 1, "other row")})` : "";
    return `${[name, row, cause].filter(Boolean).join(": ")}${more}`;
  });
  if (views.length > MAX_REASONS) lines.push(`And ${integer(views.length - MAX_REASONS)} more.`);
  return {
    tone: "warn",
    label: "View failed",
    title: `${plural(views.length, "view")} cannot be read`,
    detail: lines.join("\n"),
    remedy: "correct or delete the row; the pipeline continues, and the views then recover automatically",
  };
}

function slotsMissing({ master, slots }: Cluster): Health | undefined {
  if (!master) {
    const detail = "No batch commits until a worker has become the master.";
    return { tone: "warn", label: "No master", title: "The cluster has no master", detail };
  }
  const missing = slots.filter((s) => s.phase !== "ready").length;
  if (missing === 0) return undefined;
  const detail = "Batches continue when every slot has an owner that has restored it.";
  return { tone: "warn", label: "Rebalancing", title: `Waiting for ${plural(missing, "slot")}`, detail };
}

function stall(status: Status, samples: Sample[]): Health | undefined {
  const [oldest] = status.in_flight;
  const waited = samples.length - 1 - samples.findLastIndex((s) => s.batches > 0 || !s.lag);
  if (!oldest || waited < STALLED_SECONDS) return undefined;
  return {
    tone: "warn",
    label: "Waiting",
    title: `Records are waiting, but no batch has committed for ${duration(waited)}`,
    detail: `Batch ${oldest.txid} is in the phase "${oldest.phase}", in attempt ${oldest.attempt}.`,
    see: "pipeline",
  };
}

/** Judges the lag only in samples with a commit, because it rises between the batches of a healthy pipeline too. */
function pace(samples: Sample[]): Health {
  const healthy = (title: string, detail: string): Health => ({ tone: "ok", label: "Healthy", title, detail });
  const lag = samples.at(-1)?.lag ?? null;
  if (lag === null) return healthy("Healthy", "The lag is not known yet.");
  if (lag === 0) return healthy("Healthy and keeping up", "Every available record has been processed.");

  const commits = samples.filter((s) => s.batches > 0 && s.lag !== null).slice(-TREND_SAMPLES);
  const [first, last] = [commits[0], commits.at(-1)];
  if (!first || !last || commits.length < 3) return healthy("Healthy", `The lag is ${plural(lag, "record")}.`);

  const span = samples.slice(samples.indexOf(first) + 1, samples.indexOf(last) + 1);
  const throughput = sum(span, (s) => s.records_per_second) / span.length;
  const lowest = Math.min(...commits.slice(-3).map((s) => s.lag ?? 0));
  if (lowest <= BEHIND_SECONDS * throughput) {
    return healthy("Healthy and keeping up", "Records are processed as fast as they arrive.");
  }

  const growth = ((last.lag ?? 0) - (first.lag ?? 0)) / (epochSeconds(last.time) - epochSeconds(first.time));
  const spent = (phase: keyof Phases) => sum(commits, (s) => (s.batch_seconds?.[phase] ?? 0) * s.batches);
  const slowest = PHASES.reduce((a, b) => (spent(b) > spent(a) ? b : a));
  const why = `The ${slowest} phase takes ${percent(spent(slowest) / sum(PHASES, spent) || 0)} of the batch time.`;
  if (growth < 0) {
    return {
      tone: "info",
      label: "Catching up",
      title: `Catching up, with about ${duration(Math.ceil(lag / -growth))} to go`,
      detail: `The lag of ${integer(lag)} records shrinks by ${rate(-growth)}. ${why}`,
      see: "pipeline",
    };
  }
  return {
    tone: "warn",
    label: "Falling behind",
    title: "Falling behind",
    detail: `The lag of ${integer(lag)} records grows by ${rate(growth)}. ${why}`,
    remedy: slowPhaseAdvice[slowest],
    see: "pipeline",
  };
}
