import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { appendFile, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";

/** The limit of every wait. It only ends a test that would otherwise hang. */
export const PATIENCE_MS = 90_000;

export const OPERATOR_TOKEN = "operator-token-of-the-console-test";
export const READER_TOKEN = "reader-token-of-the-console-test";
export const MARKUP = "<img src=x onerror=alert(1)><b id=injected>&amp;</b>";
/** The smallest integer that a JavaScript number cannot hold. */
export const LARGE = "9007199254740993";
export const USERS = 70;
export const SHARDS = 30;

const pipeline = `
pipeline: shop
ledger: {changes: keep}
dead_letters: {file: {dir: dead}}
sources:
  orders:
    file: {paths: [orders.jsonl]}
    decode: json
    types: {user: string, n: int, at: timestamp}
    time: {field: at, lateness: 1m}
    on_bad_record: skip
  shards:
    file: {paths: ["shard-*.jsonl"]}
    decode: json
    types: {n: int}
    on_bad_record: dead_letter
  strict:
    file: {paths: [strict.jsonl]}
    decode: json
    types: {n: int}
streams:
  by_user:
    from: orders
    steps:
      - group_by: [user]
      - aggregate: {orders: count(), total: sum(n)}
  hourly:
    from: orders
    steps:
      - window: {tumbling: 1h}
      - aggregate: {orders: count()}
  best: {from: by_user, steps: [{top_n: {rows: 3, by: [total desc], rank: place}}]}
  shard_total: {from: shards, steps: [{aggregate: {n: count()}}]}
  strict_total: {from: strict, steps: [{aggregate: {n: count()}}]}
`;

export const order = (user: string, n: number | string, hour: number) =>
  `{"user":${JSON.stringify(user)},"n":${n},"at":"2024-05-01T${10 + hour}:00:00Z"}\n`;

function files(): Record<string, string> {
  const orders = Array.from({ length: USERS }, (_, i) => order(`user-${100 + i}`, i, Math.floor(i / 20)));
  const shards = Array.from({ length: SHARDS }, (_, i) => [`shard-${100 + i}.jsonl`, `{"n":${i}}\n`]);
  return {
    "shop.yaml": pipeline,
    "orders.jsonl": [order(MARKUP, LARGE, 0), ...orders, `${MARKUP}\n`].join(""),
    ...Object.fromEntries(shards),
    "shard-100.jsonl": `{"n":0}\n{"n":"${MARKUP}"}\n`,
    "strict.jsonl": '{"n":1}\n',
  };
}

/** Repeats a check until it does not throw. */
export async function eventually<T>(check: () => Promise<T>): Promise<T> {
  const deadline = Date.now() + PATIENCE_MS;
  for (let pause = 25; ; pause = Math.min(2 * pause, 400)) {
    try {
      return await check();
    } catch (error) {
      if (Date.now() > deadline) throw error;
      await sleep(pause);
    }
  }
}

export type Daemon = Awaited<ReturnType<typeof start>>;

const FLAGS = "--token-file operator.token --read-token-file reader.token --log-format=json";
const TOKENS = { "operator.token": OPERATOR_TOKEN, "reader.token": READER_TOKEN };

export const startDaemon = () => start("run shop.yaml --on-stop hold", files());

const binary = () => process.env.TRIDENTD ?? assert.fail("TRIDENTD is not set: run internal/server/console/test");

/** Runs a command of the binary that TRIDENTD names on a free port, with its files in a new directory. */
export async function start(command: string, content: Record<string, string>) {
  const dir = await mkdtemp(join(tmpdir(), "tridentd-console-"));
  for (const [name, text] of Object.entries({ ...TOKENS, ...content })) await writeFile(join(dir, name), text);
  return launch(command, dir, "127.0.0.1:0");
}

/** Waits until a daemon has shut down, and runs `meanwhile`. It then starts the daemon with the same files and port. */
export async function restart(daemon: Daemon, command: string, meanwhile?: () => Promise<unknown>): Promise<Daemon> {
  await daemon.stop();
  await meanwhile?.();
  return launch(command, daemon.dir, new URL(daemon.url).host);
}

async function launch(command: string, dir: string, address: string) {
  const child = spawn(binary(), `${command} --listen ${address} ${FLAGS}`.split(" "), {
    cwd: dir,
    env: {},
    stdio: ["ignore", "ignore", "pipe"],
  });
  const exited = once(child, "close");
  const killChild = () => child.kill("SIGKILL");
  process.on("exit", killChild);
  child.on("close", () => process.off("exit", killChild));

  const log: string[] = [];
  const url = await new Promise<string>((resolve, reject) => {
    createInterface(child.stderr).on("line", (line) => {
      log.push(line);
      const [, found] = /"url":"([^"]+)"/.exec(line) ?? [];
      if (found) resolve(new URL(found).origin);
    });
    exited.then(() => reject(new Error(`tridentd exited:\n${log.join("\n")}`)), reject);
  });

  return {
    url,
    dir,
    log,
    exited,
    write: (file: string, text: string) => writeFile(join(dir, file), text),
    append: (file: string, text: string) => appendFile(join(dir, file), text),
    async get<T>(path: string): Promise<T> {
      const response = await fetch(`${url}/api/v1/${path}`, { headers: { Authorization: `Bearer ${READER_TOKEN}` } });
      const text = await response.text();
      assert(response.ok, `${path}: ${text}`);
      return JSON.parse(text);
    },
    async post(path: string): Promise<void> {
      const headers = { Authorization: `Bearer ${OPERATOR_TOKEN}` };
      const response = await fetch(`${url}/api/v1/${path}`, { method: "POST", headers });
      assert(response.ok, `${path}: ${await response.text()}`);
    },
    /** Runs another command of the binary in the daemon's directory. */
    run: (other: string) => promisify(execFile)(binary(), other.split(" "), { cwd: dir, env: {} }),
    async stop() {
      child.kill("SIGTERM");
      await exited;
    },
    async kill() {
      child.kill("SIGKILL");
      await exited;
      await rm(dir, { recursive: true, force: true });
    },
  };
}
