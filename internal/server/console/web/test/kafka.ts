import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { createInterface } from "node:readline";

export type Topic = Awaited<ReturnType<typeof createTopic>>;

/** Creates a topic with a new name, on the broker that TRIDENTD_TEST_KAFKA names or else on a fake one. */
export async function createTopic(partitions: number) {
  const name = `console_${randomBytes(4).toString("hex")}`;
  const child = spawn("go", ["run", "-ldflags=-s -w", "./internal/test/testenv/broker", name, `${partitions}`], {
    cwd: "../../../..",
    stdio: ["pipe", "pipe", "inherit"],
  });
  await once(child, "spawn");
  const exited = once(child, "close");
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  const answer = async (): Promise<string> => (await lines.next()).value ?? assert.fail("the broker has exited");
  return {
    name,
    brokers: await answer(),
    /** Returns the record's offset. */
    async produce(partition: number, key: string, value: string): Promise<number> {
      child.stdin.write(`${partition} ${key} ${value}\n`);
      return Number(await answer());
    },
    async close() {
      child.stdin.end();
      await exited;
    },
  };
}
