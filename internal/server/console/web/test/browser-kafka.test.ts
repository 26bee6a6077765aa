import assert from "node:assert/strict";
import { after, afterEach, before, describe, test } from "node:test";
import type * as S from "../src/api/schema";
import { type Daemon, OPERATOR_TOKEN, start } from "./daemon";
import { createTopic, type Topic } from "./kafka";
import {
  cells,
  click,
  closeBrowser,
  fill,
  open,
  openBrowser,
  page,
  problems,
  same,
  shows,
  signIn,
  stat,
  textOf,
} from "./page";

const pipeline = ({ name, brokers }: Topic) => `
SET pipeline = '${name}';
SET connections.kafka.brokers = '${brokers}';
SET ledger.kafka.brokers = '${brokers}';
CREATE TABLE orders (customer text, amount bigint) WITH (
  connector = 'kafka', topics = '${name}', format = 'json', on_bad_record = 'skip'
);
CREATE MATERIALIZED VIEW totals AS SELECT customer, sum(amount) AS total FROM orders GROUP BY customer;
`;

let topic: Topic;
let leader: Daemon;
let standby: Daemon;
/** The process whose console is open. */
let shown: Daemon;

const startReplica = () => start("run shop.sql --standby", { "shop.sql": pipeline(topic) });
const text = (customer: string, amount: number) => JSON.stringify({ customer, amount });
const order = (partition: number, customer: string, amount: number) =>
  topic.produce(partition, customer, text(customer, amount));

async function show(daemon: Daemon) {
  await page.goto("about:blank");
  shown = daemon;
  await page.goto(daemon.url);
  await signIn(OPERATOR_TOKEN);
}

const showsTotals = (...rows: string[][]) =>
  same(
    () => cells("Rows", "customer", "total"),
    () => rows,
  );

const legendOf = (chart: string) => page.locator(`[role="img"][aria-label="${chart}"] + .legend > span`);

// The tests share one topic and one page, and run in this order.
describe("the console with Kafka, in Chromium", () => {
  before(async () => {
    topic = await createTopic(2);
    await order(0, "ann", 5);
    await order(1, "bob", 7);
    await topic.produce(1, "eve", "not JSON");
    leader = await startReplica();
    await openBrowser(() => shown.url);
    await show(leader);
    await shows("Healthy and keeping up");
  });

  after(async () => {
    await closeBrowser();
    await standby?.kill();
    await leader?.kill();
    await topic?.close();
  });

  afterEach(() => assert.deepEqual(problems.splice(0), []));

  test("a topic has its rows, its lag, its group's offsets and its records", async () => {
    await open("states/totals/rows?follow=true");
    await showsTotals(["ann", "5"], ["bob", "7"]);
    await click("button", "Pause");
    await shows("Paused");
    const offset = await order(0, "ann", 1);
    await open("offsets");
    await same(
      async () => {
        await click("link", "Offsets"); // it asks again
        return cells("Partitions", "Partition", "Lag", "Committed", "Kafka group", "Log end");
      },
      () => [
        [`orders/${topic.name}-0`, "1", "1", "1", "2"],
        [`orders/${topic.name}-1`, "0", "2", "2", "2"],
      ],
    );
    await click("button", "Resume");
    await open("states/totals/rows?follow=true");
    await showsTotals(["ann", "6"], ["bob", "7"]);

    await open("ledger");
    await fill("Partition", "0");
    await fill("Offset", `${offset}`);
    await click("button", "Find");
    const showsRecord = (...record: string[]) =>
      same(
        () => cells("Input records", "Offset", "Key", "Value"),
        () => [record],
      );
    await showsRecord(`${offset}`, "ann", text("ann", 1));
    await open("rejected");
    await click("link", `orders/${topic.name}-1 at 1`);
    await showsRecord("1", "eve", "not JSON");
  });

  test("a standby shows the leader's data, and claims nothing that only the leader knows", async () => {
    standby = await startReplica();
    await show(standby);
    await shows("Waiting as a standby");
    assert(await page.getByRole("button", { name: "Pause" }).isDisabled());
    await open("states/totals/rows?follow=true");
    await showsTotals(["ann", "6"], ["bob", "7"]);
    // The standby counts the batches from its first sample with a txid on.
    await same(
      async () => (await standby.get<S.History>("history")).samples.some((s) => s.txid > 0),
      () => true,
    );
    await order(1, "bob", 1);
    await showsTotals(["ann", "6"], ["bob", "8"]);

    await open("overview");
    await shows("without the commit");
    await same(
      async () => (await legendOf("Batch time by phase").allTextContents()).map((text) => text.replace(/ \d.*/, "")),
      () => ["plan", "read", "process", "commit –"],
    );

    await open("pipeline/operators");
    await shows("knows only the rates of the sources");
    assert.doesNotMatch((await page.locator(".node", { hasText: "GROUP BY" }).textContent()) ?? "", /\/s/);
    await open("offsets");
    assert.equal(await page.locator(".findings li", { hasText: "is using it" }).getAttribute("class"), "ok");
  });

  test("a standby without a store shows no txid and no rates", async () => {
    // This is the status of a standby under a ZooKeeper lock.
    const status = { ...(await standby.get<S.Status>("status")), epoch: 0, committed_txid: 0 };
    await page.route("**/events?*", (route) =>
      route.fulfill({ body: `event: status\ndata: ${JSON.stringify(status)}\n\n` }),
    );
    await open("overview");
    await page.reload();
    for (const label of ["Committed txid", "Throughput", "Batch time"]) await same(textOf(stat(label)), () => "–");
    await shows("Go heap");
    assert.equal(await page.locator("figure.chart").count(), 1);
    assert.equal(await page.locator(".topbar .txid").count(), 0);
    await open("pipeline");
    await shows("This standby has no data open");
    await page.unrouteAll();
    await page.reload();
  });

  test("an open page follows a takeover", async () => {
    await leader.post("pause");
    await order(0, "cy", 3);
    await open("states/totals/rows?follow=true");
    await leader.stop();
    await showsTotals(["ann", "6"], ["bob", "8"], ["cy", "3"]);
    await click("button", "Pause");
    await shows("Paused");
    // The charts include the new leader's first batch.
    const { committed_txid } = await standby.get<S.Status>("status");
    await same(
      async () => (await standby.get<S.History>("history")).samples.findLast((s) => s.batches > 0)?.txid,
      () => committed_txid,
    );
    // The store is closed for a moment, and the browser logs each request that is refused.
    assert.deepEqual(
      problems.splice(0).filter((problem) => !problem.includes("status of 503")),
      [],
    );
  });
});
