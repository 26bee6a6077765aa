import assert from "node:assert/strict";
import { test } from "node:test";
import type { Sample, Stall, Status } from "../src/api/schema";
import { isoTime } from "../src/lib/format";
import { healthAfter, healthOf, withMaster } from "../src/lib/health";

const phases = { plan: 0, read: 0.1, process: 0.1, commit: 0.8 };

const running: Status = {
  pipeline: "p",
  version: "v",
  pid: 1,
  data: "d",
  started: isoTime(0),
  uptime_seconds: 200,
  ready: true,
  stopping: false,
  paused: false,
  epoch: 1,
  committed_txid: 7,
  in_flight: [{ txid: 8, attempt: "1.1", phase: "commit" }],
  partitions: [],
  failing: false,
  batch_seconds: phases,
};

/** 100 seconds in which the pipeline reads 1,000 records per second, unless `at` says otherwise. */
const history = (at: (second: number) => Partial<Sample>): Sample[] =>
  Array.from({ length: 100 }, (_, second) => ({
    time: isoTime(second),
    txid: second,
    batches: 1,
    records_per_second: 1000,
    bytes_per_second: 0,
    rejected_per_second: 0,
    batch_seconds: phases,
    lag: 0,
    watermark_delay_seconds: null,
    memory_bytes: 0,
    heap_bytes: 0,
    ...at(second),
  }));

test("a small lag is healthy", () => {
  assert.equal(
    healthOf(
      running,
      history(() => ({ lag: 900 })),
    ).title,
    "Healthy and keeping up",
  );
});

test("a lag that rises only between rare batches is healthy", () => {
  const everyHalfMinute = history((second) =>
    second % 30 === 0
      ? { records_per_second: 30_000 }
      : { batches: 0, records_per_second: 0, lag: 1000 * (second % 30) },
  );
  assert.equal(healthOf(running, everyHalfMinute).title, "Healthy and keeping up");
});

test("a growing lag names the slowest phase", () => {
  const health = healthOf(
    running,
    history((second) => ({ lag: 500 * second })),
  );
  assert.equal(health.label, "Falling behind");
  assert.equal(
    health.detail,
    "The lag of 49,500 records grows by 500/s. The commit phase takes 80% of the batch time.",
  );
});

test("a shrinking lag has an estimated end", () => {
  const health = healthOf(
    running,
    history((second) => ({ lag: 159_000 - 1000 * second })),
  );
  assert.equal(health.title, "Catching up, with about 1 min to go");
});

test("waiting records without a commit are not healthy", () => {
  const stuck = history((second) => (second < 10 ? {} : { batches: 0, records_per_second: 0, lag: 50 }));
  assert.equal(healthOf(running, stuck).title, "Records are waiting, but no batch has committed for 1 min 30 s");
});

test("an error counts only while it persists", () => {
  const last_error = { kind: "transient", code: "unavailable", message: "m", remedy: "r", since: isoTime(80) } as const;
  assert.equal(healthOf({ ...running, last_error }, []).tone, "ok");
  const health = healthOf({ ...running, last_error, failing: true }, []);
  assert.deepEqual([health.title, health.remedy], ["Failing for 2 min, and retrying (unavailable)", "r"]);
});

test("a thousand reasons are summarized", () => {
  const reasons = Array.from({ length: 1000 }, (_, i) => `p${i}`);
  assert.equal(healthOf({ ...running, ready: false, reasons }, []).detail, "p0.\np1.\np2.\nAnd 997 more.");
});

test("a worker is healthy once the cluster has a master and all slots are ready", () => {
  const slot = { slot: 0, worker: "a", applied_txid: 7, restored_bytes: 0, total_bytes: 0 };
  const label = (master: string | undefined, phase: "ready" | "restoring") => {
    const cluster = { worker: "a", master, workers: ["a", "b"], slots: [{ ...slot, phase }] };
    return healthOf({ ...running, role: "standby", cluster }, []).label;
  };
  assert.equal(label("b", "ready"), "Healthy");
  assert.equal(label("b", "restoring"), "Rebalancing");
  assert.equal(label(undefined, "ready"), "No master");
});

test("a worker shows the failure of its master, unless it has one itself", () => {
  const failing = (code: string) => ({ failing: true, last_error: { kind: "transient", code, message: "m" } }) as const;
  const cluster = { worker: "w", master: "m", workers: [], slots: [] };
  const worker: Status = {
    ...running,
    role: "standby",
    cluster: { ...cluster, master_status: { ...running, ...failing("unavailable") } },
  };
  assert.match(healthOf(withMaster(worker), []).title, /unavailable/);
  assert.match(healthOf(withMaster({ ...worker, ...failing("timeout") }), []).title, /timeout/);
});

test("a load shows its progress", () => {
  const idle = { name: "postgres", sources: ["orders"], lag_bytes: 0, lag_seconds: 0, retained_bytes: 0 };
  const samples = history(() => ({}));
  const health = healthOf({ ...running, databases: [{ ...idle, loading: "copying orders, 10 rows" }] }, samples);
  assert.equal(health.label, "Loading");
  assert.equal(health.detail, "Copying orders, 10 rows.");
  assert.equal(healthOf({ ...running, databases: [idle] }, samples).label, "Healthy");
});

test("a slow batch is a warning that names its step, and a slow fill is not", () => {
  const work = { seconds: 12, rows_examined: 9, rows_emitted: 9, spilled_bytes: 0, message: "the join takes long" };
  const samples = history(() => ({}));
  const health = healthOf({ ...running, slow: [{ ...work, txid: 7 }] }, samples);
  assert.equal(health.label, "Slow batch");
  assert.equal(health.detail, "The join takes long.");
  assert.equal(healthOf({ ...running, slow: [work] }, samples).label, "Healthy");
});

test("a failed view is a warning that names its row", () => {
  const failed_views = [{ name: "prices", rows: 3, row: "table orders, key 7", cause: "division by zero" }];
  const health = healthOf(
    { ...running, failed_views },
    history(() => ({})),
  );
  assert.equal(health.tone, "warn");
  assert.equal(health.title, "1 view cannot be read");
  assert.equal(health.detail, "prices: table orders, key 7: division by zero (and 2 other rows)");
});

test("a pipeline is not healthy while tridentd.views has a view or a sink that is not current", () => {
  for (const [status, title] of [
    ["failed", "1 view cannot be read"],
    ["suspended", "1 view cannot be read"],
    ["held", "No rows are written to 1 sink"],
    ["stale", "1 view may differ from the sources"],
  ] as const) {
    const health = healthOf({ ...running, impaired_views: [{ name: "sales", status, cause: "why" }] }, []);
    assert.deepEqual([health.tone, health.title, health.detail], ["warn", title, "sales: why"]);
  }
});

test("a daemon that no longer answers is described by its last status", () => {
  const last_error = {
    kind: "transient",
    code: "unavailable",
    message: "no broker answers",
    remedy: "start one",
  } as const;
  const failing = healthAfter({ ...running, failing: true, last_error }, false);
  assert.deepEqual(
    [failing.title, failing.detail, failing.remedy],
    ["Disconnected while failing (unavailable)", "No broker answers.", "start one"],
  );
  const recovered = { ...running, last_error };
  assert.equal(healthAfter(recovered, true).title, "The daemon has shut down");
  assert.equal(healthAfter(recovered, false).label, "Disconnected");
  assert.equal(healthAfter(undefined, false).label, "Disconnected");
});

test("a partition that holds the watermark back is reported, also by a worker, unless something is worse", () => {
  const source = { source: "in", lateness_seconds: 0, idle: false, held_back_seconds: 9000 };
  const stall: Stall = {
    cause: "old_records",
    partition: { source: "in", topic: "t", partition: 2 },
    needs_attention: true,
    message: "source in is held back",
    remedy: "correct the event times",
  };
  const event_times = [{ ...source, stall }];
  const calm = history(() => ({}));
  assert.equal(healthOf({ ...running, event_times: [source] }, calm).label, "Healthy");
  const harmless = [{ ...source, stall: { ...stall, needs_attention: false } }];
  assert.equal(healthOf({ ...running, event_times: harmless }, calm).label, "Healthy");
  const { title, remedy } = healthOf({ ...running, event_times }, calm);
  assert.deepEqual([title, remedy], ["in/t-2 holds the watermark back", "correct the event times"]);
  assert.equal(healthOf({ ...running, event_times, paused: true }, calm).label, "Pausing");

  const cluster = {
    worker: "b",
    master: "a",
    workers: ["a", "b"],
    slots: [],
    master_status: { ...running, event_times },
  };
  assert.equal(healthOf(withMaster({ ...running, role: "standby", cluster }), calm).label, "Held back");
});
