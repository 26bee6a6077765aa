import assert from "node:assert/strict";
import { after, afterEach, before, describe, test } from "node:test";
import type { Page } from "playwright-core";
import type * as S from "../src/api/schema";
import { type Daemon, MARKUP, READER_TOKEN, start } from "./daemon";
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
  textOf,
} from "./page";

const SECRET = "hunter2";

const REVENUE = `SELECT c.name, sum(o.amount)::numeric(12,2) AS total, max(o.at)::date AS day
FROM orders o JOIN customers c ON c.id = o.customer
GROUP BY c.name`;

const shop = `
SET connections.postgres.url = 'postgres://shop:${SECRET}@db.invalid/shop';
CREATE TABLE customers (id int PRIMARY KEY, name text)
  WITH (connector = 'file', paths = 'customers.jsonl', format = 'json');
CREATE TABLE orders (id int PRIMARY KEY, customer int, amount numeric(12,2), at timestamptz)
  WITH (connector = 'file', paths = 'orders.jsonl', format = 'json');
CREATE TABLE clicks (page text) WITH (connector = 'file', paths = 'clicks.jsonl', format = 'json');
CREATE MATERIALIZED VIEW revenue AS ${REVENUE};
CREATE INDEX ON revenue (total);
CREATE VIEW "Large" AS SELECT * FROM revenue WHERE total > 10;
CREATE MATERIALIZED VIEW web.pages AS SELECT page FROM clicks;
CREATE TABLE export WITH (connector = 'file', dir = 'out-${SECRET}', changes.op = 'op') AS SELECT * FROM "Large";
`;

const lines = (...records: object[]) => records.map((record) => `${JSON.stringify(record)}\n`).join("");

const order = (id: number, customer: number, amount: number) => ({
  id,
  customer,
  amount,
  at: `2024-05-0${id}T10:00:00Z`,
});

const files = {
  "shop.sql": shop,
  "customers.jsonl": lines({ id: 1, name: "Ann" }, { id: 2, name: "Bob" }, { id: 3, name: MARKUP }),
  "orders.jsonl": lines(order(1, 1, 5), order(2, 2, 19.9), order(3, 3, 100)),
  "clicks.jsonl": lines({ page: "home" }, { page: "home" }),
};

const revenue = [
  [MARKUP, "100.00", "2024-05-03"],
  ["Ann", "5.00", "2024-05-01"],
  ["Bob", "19.90", "2024-05-02"],
];

async function nodesFitTheWindow() {
  const outside = await page.locator(".node").evaluateAll((all) =>
    all.flatMap((node) => {
      const { right, bottom } = node.getBoundingClientRect();
      return right <= innerWidth && bottom <= innerHeight ? [] : [node.textContent];
    }),
  );
  assert.deepEqual(outside, []);
}

const hide = (tab: Page) =>
  tab.evaluate(() => {
    Object.defineProperty(document, "hidden", { value: true });
    document.dispatchEvent(new Event("visibilitychange"));
  });

// The tests share one daemon and one page, and run in this order.
describe("the console on a pipeline in SQL", () => {
  let daemon: Daemon;
  const editor = () => page.getByLabel("Query", { exact: true });
  const nodes = () => page.locator(".node strong").allTextContents();
  const column = (name: string) => async () => (await cells("Result", name)).flat();

  before(async () => {
    daemon = await start("run shop.sql --pg-listen 127.0.0.1:0", files);
    await openBrowser(() => daemon.url);
    await same(
      async () =>
        (await daemon.get<S.Result>("sql/rows?q=TABLE+revenue+UNION+ALL+SELECT+page,0,null+FROM+web.pages")).rows
          .length,
      () => 5,
    );
    await page.goto(`${daemon.url}/#/pipeline`);
    await signIn(READER_TOKEN);
  });

  after(async () => {
    await closeBrowser();
    await daemon?.kill();
  });

  afterEach(async () => {
    assert.deepEqual(problems.splice(0), []);
    assert.equal(await page.locator("#injected, main img[src=x]").count(), 0, "user data became markup");
  });

  test("the graph has the source, the tables, the views and the sink, and fits the window", async () => {
    await same(nodes, () => ["files", "customers", "orders", "clicks", "revenue", "Large", "web.pages", "export"]);
    assert.equal(await page.locator(".edge").count(), 8);
    await nodesFitTheWindow();
    await page.locator('.node[title="revenue"]').focus();
    await same(
      () => page.locator(".node.dimmed strong").allTextContents(),
      () => ["clicks", "web.pages"],
    );
  });

  test("a view opens to its SQL, its columns, its rows and its operators", async () => {
    await page.keyboard.press("Enter");
    await same(textOf(page.locator(".code")), () => `${REVENUE}\n`);
    assert.deepEqual(await cells("Columns", "Name", "Type"), [
      ["name", "text"],
      ["total", "numeric(12,2)"],
      ["day", "date"],
    ]);
    await same(
      () => cells("Result", "name", "total", "day"),
      () => revenue,
    );
    await same(
      () => page.locator('table[aria-label="Operators"] td b').allTextContents(),
      () => ["join of customers and orders", "GROUP BY", "stored rows", "index revenue_total_idx"],
    );
  });

  test("every table shows values as psql does", async () => {
    await open("states/orders/rows");
    await same(
      async () => (await cells("Rows", "amount", "at"))[0],
      () => ["5.00", "2024-05-01 10:00:00+00"],
    );
    await shows("numeric(12,2)");
    await page.locator("main").getByRole("link", { name: "Explain" }).first().click();
    await same(
      () => cells("Changes", "amount"),
      () => [["5.00"]],
    );
    await open("states/orders/compare?from=0");
    await same(
      async () => (await cells("Differences", "amount")).flat(),
      () => ["5.00", "19.90", "100.00"],
    );
    await open("states/web.pages/rows?by=page");
    await same(
      () => cells("Rows", "page"),
      () => [["home"], ["home"]],
    );
  });

  test("a table without a key says why it has no rows", async () => {
    await open("states/clicks");
    await shows("clicks has no primary key");
  });

  test("no secret of the file is in what the pages load", async () => {
    for (const path of ["catalog", "graph", "status", "states", "streams"]) {
      assert(!JSON.stringify(await daemon.get(path)).includes(SECRET), path);
    }
  });

  test("the SQL page opens with an example, the tables and psql's command", async () => {
    await open("sql");
    await same(
      () => cells("Result", "name", "total", "day"),
      () => revenue,
    );
    assert.deepEqual(await page.locator(".schema summary").allTextContents(), [
      "customers",
      "orders",
      "revenue",
      '"Large"',
      "web.pages",
    ]);
    const { postgres } = await daemon.get<S.Status>("status");
    await shows(`psql postgres://reader@${postgres?.listen}/shop`);
  });

  test("a query is completed, run and sorted by keyboard", async () => {
    await page.keyboard.press("/");
    await page.keyboard.press("Control+A");
    for (const start of ["sel", " * fr", " ord"]) {
      await page.keyboard.type(start);
      await page.keyboard.press("Tab");
    }
    await page.keyboard.type(" o WHERE o.");
    await page.getByRole("option", { name: "amount numeric(12,2)" }).waitFor();
    for (const key of ["ArrowDown", "ArrowDown", "Enter"]) await page.keyboard.press(key);
    await page.keyboard.type(" > 0; -- all");
    assert.equal(await editor().inputValue(), "SELECT * FROM orders o WHERE o.amount > 0; -- all");
    await page.keyboard.press("Control+Enter");
    await same(column("amount"), () => ["5.00", "19.90", "100.00"]);

    await page.getByRole("button", { name: "amount", exact: true }).press("Enter");
    await page.locator('th[aria-sort="ascending"]').waitFor();
    await page.keyboard.press("Enter");
    await same(column("amount"), () => ["100.00", "19.90", "5.00"]);
  });

  test("a mistake is marked at its position, and Back returns to the previous query", async () => {
    await fill("Query", "SELECT '😀',\n  '😀', amont FROM orders");
    await click("button", "Run");
    await same(textOf(page.locator(".mistake")), () => "amont");
    await shows("Did you mean amount?");
    assert.match(problems.splice(0).join(), /^Failed to load resource.* 400 [^,]*$/);
    await page.goBack();
    await same(
      () => editor().inputValue(),
      () => "SELECT * FROM orders o WHERE o.amount > 0; -- all",
    );
    assert.equal(await page.locator(".mistake").count(), 0);
  });

  test("a column that cannot be sorted leads back to the rows", async () => {
    await fill("Query", "SELECT '{}'::json AS doc");
    await click("button", "Run");
    await click("button", "doc");
    await click("button", "Show them unsorted");
    await same(column("doc"), () => ["{}"]);
    assert.match(problems.splice(0).join(), /^Failed to load resource.* 400 [^,]*$/);
  });

  test("a live query shows a change", async () => {
    await fill("Query", "SELECT sum(total) AS sum FROM revenue");
    await click("button", "Live");
    await same(column("sum"), () => ["124.90"]);
    await daemon.append("orders.jsonl", lines(order(4, 1, 0.1)));
    await same(column("sum"), () => ["125.00"]);
    await click("button", "Live");
  });

  test("the open page follows a reload, and a removed view has a warning", async () => {
    await open("pipeline");
    await page.locator(".node").first().waitFor();
    const counted = "CREATE MATERIALIZED VIEW counted AS SELECT count(*) AS n FROM orders;";
    await daemon.write("shop.sql", shop.replace(/CREATE MATERIALIZED VIEW web.*/, counted));
    await daemon.post("reload");
    await same(nodes, () => ["files", "customers", "orders", "clicks", "revenue", "Large", "counted", "export"]);

    const warning = page.getByText("web.pages is no longer in the pipeline");
    for (const route of ["states/web.pages", "sql?q=TABLE+web.pages"]) {
      await open(route);
      await warning.waitFor();
      await open("states/counted");
      await warning.waitFor({ state: "detached" });
    }
    await same(column("n"), () => ["4"]);
  });

  test("a reload that fails shows the faulty line without its password", async () => {
    await daemon.write("shop.sql", shop.replace("postgres.url", "postgres.uri"));
    await assert.rejects(daemon.post("reload"));
    const excerpt = (await page.locator(".excerpt").textContent()) ?? "";
    assert(excerpt.includes("db.invalid") && !excerpt.includes(SECRET), excerpt);
  });

  test("a large graph is compact until its details are requested", async () => {
    // The open page polls the view "counted", which this reload removes.
    await open("pipeline");
    await page.locator(".node").first().waitFor();
    const views = Array.from({ length: 14 }, (_, i) => `CREATE VIEW v${i} AS SELECT id + ${i} AS n FROM orders;`);
    await daemon.write("shop.sql", shop.replace(/CREATE MATERIALIZED VIEW web.*/, views.join("\n")));
    await daemon.post("reload");
    await page.locator(".node.compact", { hasText: "v13" }).waitFor();
    await nodesFitTheWindow();
    await click("button", "Rates and sizes");
    await page.locator('.node[title="orders"]', { hasText: "records/s" }).waitFor();
  });

  test("the pages fit a narrow screen", async () => {
    await page.setViewportSize({ width: 360, height: 640 });
    for (const [route, table] of [
      ["pipeline", "Tables and views"],
      ["pipeline/operators", "Operators"],
      ["states", "Tables and views"],
      ["states/revenue", "Operators"],
      ["sql?q=TABLE+orders", "Result"],
    ] as const) {
      await open(route);
      await page.locator(`table[aria-label="${table}"]`).waitFor();
      assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), 360, route);
    }
  });

  test("the cause of a failure reaches every page before the process exits, even hidden ones", async () => {
    page.removeAllListeners("console"); // the browser logs each failed request
    const hidden = [await page.context().newPage(), await page.context().newPage()];
    for (const [i, tab] of hidden.entries()) {
      await tab.goto(daemon.url);
      await tab.getByLabel("Token").fill(READER_TOKEN);
      await tab.keyboard.press("Enter");
      await tab.getByText("Healthy").first().waitFor();
      // The first hidden page opens a stream again. The second waits for it to pass on the last status.
      await Promise.all([i === 0 && tab.waitForResponse(/\/events\?/), hide(tab)]);
    }
    await daemon.append("clicks.jsonl", "not JSON\n");
    await daemon.exited;
    for (const tab of [page, ...hidden]) {
      const notice = tab.locator("main > :first-child", { hasText: "The process has exited" });
      assert.match(
        (await notice.textContent()) ?? "",
        /permanent error \(bad_record\).*clicks.*What to do:.*on_bad_record/s,
      );
    }
  });
});
