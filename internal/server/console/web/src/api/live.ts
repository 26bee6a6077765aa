import { epochSeconds } from "../lib/format";
import { withMaster } from "../lib/health";
import { Store, visible } from "../lib/store";
import { type ApiError, apiURL, asApiError, forgetTxid, get, noteTxid, readEvents } from "./client";
import { api } from "./routes";
import type { Catalog, Sample, Status } from "./schema";

const HISTORY_SECONDS = 900;
const RECONNECT_MS = 2000;
/** The daemon sends an event every second, so a stream that is silent for this long is dead. */
const SILENCE_MS = 20_000;

export interface Live {
  /** The last status received. Its list of partitions is empty. On a worker it includes the master's. */
  status?: Status;
  catalog: Catalog;
  /** Oldest first. */
  samples: Sample[];
  memoryLimit: number;
  /** Why the stream ended. It is set until the next status arrives. */
  lost?: ApiError;
  /** The daemon has closed its server, and `status` is its last. */
  ended?: boolean;
}

const NOTHING: Live = { catalog: { relations: [], operators: [] }, samples: [], memoryLimit: 0 };

export const live = new Store(NOTHING);

/** Rises with each restart, restore, reload, recovery and takeover. The answers of earlier generations are out of date. */
export const generation = new Store(0);

/** Identifies the run of the pipeline that the current generation shows. */
let shownRun: string | undefined;

function noteRun({ started, epoch, role, held = false }: Status): void {
  const run = JSON.stringify([started, epoch, role, held]);
  // A hidden page runs no queries. It gets a new status as soon as it is shown.
  if (run === shownRun || !visible.value) return;
  if (shownRun !== undefined) generation.set(generation.value + 1);
  shownRun = run;
}

const update = (change: Partial<Live>) => live.set({ ...live.value, ...change });

/** Appends the samples that are newer than all of `older`, and drops those that have become too old. */
function joined(older: Sample[], newer: Sample[]): Sample[] {
  const last = older.at(-1);
  const all = older.concat(newer.filter((s) => !last || epochSeconds(s.time) > epochSeconds(last.time)));
  const cutoff = epochSeconds(all.at(-1)?.time ?? "") - HISTORY_SECONDS;
  return all.slice(all.findIndex((s) => epochSeconds(s.time) >= cutoff));
}

async function readStream(stopped: AbortSignal): Promise<void> {
  const silent = new AbortController();
  const signal = AbortSignal.any([stopped, silent.signal]);
  let watchdog = setTimeout(() => silent.abort(), SILENCE_MS);
  forgetTxid(); // the stream must not wait for a txid of an earlier process
  try {
    // A pipeline that failed to start has no history, but its status says why. The stream reports any other failure.
    const history = await get(api.history(), signal).catch(() => undefined);
    if (history) update({ samples: history.samples, memoryLimit: history.memory_limit_bytes });
    await readEvents(apiURL("events", { partitions: "false", catalog: true }), signal, (name, data) => {
      clearTimeout(watchdog);
      watchdog = setTimeout(() => silent.abort(), SILENCE_MS);
      if (name === "status") {
        const status: Status = JSON.parse(data);
        noteTxid(status.committed_txid);
        noteRun(status);
        update({ status: withMaster(status), lost: undefined, ended: false });
      }
      if (name === "catalog") update({ catalog: JSON.parse(data) });
      if (name === "failure") update({ ended: JSON.parse(data).code === "unavailable" });
      if (name === "sample") update({ samples: joined(live.value.samples, [JSON.parse(data)]) });
    });
  } finally {
    clearTimeout(watchdog);
  }
}

async function follow(stopped: AbortSignal, onLost?: () => void): Promise<void> {
  while (!stopped.aborted) {
    const cause = await readStream(stopped).catch((error: unknown) => error);
    if (stopped.aborted) return;
    update({ lost: asApiError(cause) });
    onLost?.();
    await new Promise((resolve) => setTimeout(resolve, RECONNECT_MS));
  }
}

/**
 * Keeps `live` current until the returned function is called.
 *
 * A daemon that fails sends its last status and exits, so a hidden page must listen too. But a browser opens only six
 * connections to a server. Of all hidden pages, only the one that holds a lock has a stream, and it passes the last
 * status on to the others. Browsers offer locks only to pages from this machine or over TLS.
 */
export function followStatus(): () => void {
  const name = `tridentd ${location.pathname}`;
  const others = new BroadcastChannel(name);
  others.onmessage = ({ data }: MessageEvent<Partial<Live>>) => {
    if (!visible.value) update({ ...data, lost: asApiError(undefined) });
  };
  function passOn() {
    const { status, ended } = live.value;
    if (status) others.postMessage({ status, ended });
  }

  let current: AbortController | undefined;
  function restart(shown: boolean) {
    current?.abort();
    current = new AbortController();
    const { signal } = current;
    if (shown) void follow(signal);
    else navigator.locks?.request(name, { signal }, () => follow(signal, passOn)).catch(() => {}); // it was aborted
  }
  restart(visible.value);
  const unsubscribe = visible.subscribe(restart);
  return () => {
    unsubscribe();
    current?.abort();
    others.close();
    live.set(NOTHING);
  };
}
