import assert from "node:assert/strict";
import { after, afterEach, before, describe, test } from "node:test";
import type * as S from "../src/api/schema";
import { type Daemon, OPERATOR_TOKEN, restart, start } from "./daemon";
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

const RUN = "run shop.sql --on-stop hold";

const pipeline = (option = "", factor = 1) => `
SET pipeline = 'shop';
SET ledger.changes = 'keep';
CREATE TABLE orders (customer text, amount bigint) WITH (
  connector = 'file', paths = 'orders.jsonl', format = 'json'${option}
);
CREATE MATERIALIZED VIEW totals AS SELECT customer, sum(amount) AS total FROM orders GROUP BY customer;
CREATE MATERIALIZED VIEW scaled AS SELECT customer, total * ${factor} AS total FROM totals;
`;
const SKIP = ", on_bad_record = 'skip'";

let daemon: Daemon;
let total = 0;

const txid = async () => (await daemon.get<S.Status>("status")).committed_txid;

/** Commits a batch that adds 1 to ann's total, and returns when the page has received a status that includes it. */
async function commit() {
  total++;
  await daemon.append("orders.jsonl", '{"customer":"ann","amount":1}\n');
  await same(
    async () => (await daemon.get<{ total: number }[]>("states/totals")).map((row) => Number(row.total)),
    () => [total],
  );
  await same(textOf(page.locator(".topbar .txid")), async () => `txid ${await txid()}`);
}

const showsTotal = (table: string, factor = 1) =>
  same(
    () => cells(table, "total"),
    () => [[`${total * factor}`]],
  );

// The tests share one daemon and one page, and run in this order.
describe("pages stay current and keep their input, in Chromium", () => {
  before(async () => {
    daemon = await start(RUN, { "shop.sql": pipeline(), "orders.jsonl": "" });
    await openBrowser(() => daemon.url);
    await page.goto(daemon.url);
    await signIn(OPERATOR_TOKEN);
  });

  after(async () => {
    await closeBrowser();
    await daemon?.kill();
  });

  // The browser logs each request that fails while the daemon restarts.
  afterEach(() =>
    assert.deepEqual(
      problems.splice(0).filter((problem) => !problem.startsWith("Failed to load resource")),
      [],
    ),
  );

  test("an empty ledger shows its first batch, and leads to later ones", async () => {
    await open("ledger");
    await shows("No batch has committed yet");
    await commit();
    await shows("Batches 1 to 1");
    await commit();
    await click("button", "Newer");
    await shows("Batches 1 to 2");
  });

  test("a time that is typed outlasts a new status, and opens its batch", async () => {
    const { committed } = await daemon.get<S.LedgerEntry>("batches/1");
    await click("button", "Time");
    await fill("Last committed at (UTC)", committed);
    await commit();
    await commit(); // two statuses are a second apart
    assert.equal(await page.getByLabel("Last committed at (UTC)").inputValue(), committed);
    await click("button", "Find");
    await same(textOf(page.locator("h1")), () => "Ledger / Batch 1");
  });

  test("Search, Filter and Explain ask again", async () => {
    for (const [route, button, shown] of [
      ["states/totals/rows", "Search", () => showsTotal("Rows")],
      ["states/totals/rows?where=true", "Search", () => showsTotal("Rows")],
      ["explain?state=totals&key=ann", "Explain", () => same(textOf(stat("total")), () => `${total}`)],
    ] as const) {
      await open(route);
      await click("button", button);
      await shown();
      await commit();
      await click("button", button);
      await shown();
    }
  });

  test("Compare asks again", async () => {
    await open(`states/totals/compare?from=1&to=${(await txid()) + 1}`);
    await page.getByRole("alert").waitFor();
    await commit();
    await click("button", "Compare");
    await shows("1 difference");
  });

  test("a key that is typed outlasts the answer to the previous question", async () => {
    const { rows } = await daemon.get<S.Page>("states/totals/rows");
    await page.route(
      "**/explain?*",
      async (request) => {
        await fill("customer", "bob");
        await request.continue();
      },
      { times: 1 },
    );
    await open(`explain?state=totals&id=${rows[0]?.id}`);
    await same(textOf(stat("total")), () => `${total}`);
    assert.equal(await page.getByLabel("customer", { exact: true }).inputValue(), "bob");
  });

  test("Enter after an alias begins a new line", async () => {
    await open("sql");
    await fill("Query", "");
    await page.keyboard.type("SELECT * FROM orders ord");
    await page.getByRole("option", { name: "ORDER BY" }).waitFor();
    await page.keyboard.press("Enter");
    assert.equal(await page.getByLabel("Query", { exact: true }).inputValue(), "SELECT * FROM orders ord\n");
  });

  test("a reload replaces the rows, and keeps what is typed", async () => {
    await open("states/scaled/rows");
    await showsTotal("Rows");
    await fill("Key contains", "half a wo");
    await daemon.write("shop.sql", pipeline("", 10));
    await daemon.post("reload");
    await showsTotal("Rows", 10);
    assert.equal(await page.getByLabel("Key contains").inputValue(), "half a wo");
  });

  test("the row that a recovery rejects is listed", async () => {
    await open("rejected");
    await shows("No rejected rows");
    await daemon.append("orders.jsonl", "not JSON\n");
    await shows("Stopped by a permanent error");
    await daemon.write("shop.sql", pipeline(SKIP, 10));
    await daemon.post("reload");
    await same(
      () => cells("Rejected rows", "Value"),
      () => [["not JSON"]],
    );
  });

  test("the ledger drops the batches that a restore has removed", async () => {
    await daemon.post("savepoints?name=earlier");
    const restored = await txid();
    await commit();
    await commit();
    await open("ledger");
    await shows(`Batches 1 to ${restored + 2}`);
    // The restored pipeline reads both records in one batch.
    daemon = await restart(daemon, RUN, () => daemon.run("savepoint restore shop.sql earlier --replace"));
    await page.getByText(new RegExp(`^Batches 1 to (${restored}|${restored + 1})$`)).waitFor();
  });

  test("signing out ends a second tab and its stream", async () => {
    const tab = await page.context().newPage();
    await tab.goto(daemon.url);
    await tab.getByLabel("Token").fill(OPERATOR_TOKEN);
    const [stream] = await Promise.all([tab.waitForRequest(/\/events\?/), tab.keyboard.press("Enter")]);
    await tab.getByText("Healthy").first().waitFor();
    // A third tab has left the console, as if the browser had unloaded it.
    const away = await page.context().newPage();
    await away.goto(daemon.url);
    await away.getByLabel("Token").fill(OPERATOR_TOKEN);
    await away.keyboard.press("Enter");
    await away.getByText("Healthy").first().waitFor();
    await away.goto(`${daemon.url}/healthz`);

    // A fourth tab has no token, but the cookie of a download.
    await page.request.post(`${daemon.url}/api/v1/session`, { headers: { Authorization: `Bearer ${OPERATOR_TOKEN}` } });
    const guest = await page.context().newPage();
    await guest.goto(daemon.url);
    await guest.getByText("Healthy").first().waitFor();

    const closed = tab.waitForEvent("requestfailed", (request) => request === stream);
    await Promise.all([closed, click("button", "Sign out")]);
    await away.goto(daemon.url);
    for (const each of [page, tab, away, guest]) await each.getByLabel("Token").waitFor();
  });
});
