import assert from "node:assert/strict";
import { after, afterEach, before, describe, test } from "node:test";
import { type Daemon, READER_TOKEN, start } from "./daemon";
import { cells, click, closeBrowser, open, openBrowser, page, problems, same, shows, signIn } from "./page";

const BATCHES = 105;
const PER_BATCH = 10;
const KEYS = BATCHES * PER_BATCH;

const pipeline = `
SET pipeline = 'shop';
SET ledger.changes = 'keep';
SET batch.max_records = ${PER_BATCH};
CREATE TABLE orders (id bigint) WITH (connector = 'file', paths = 'orders.jsonl', format = 'json');
CREATE MATERIALIZED VIEW by_id AS SELECT id, count(*) AS n FROM orders GROUP BY id;
CREATE MATERIALIZED VIEW total AS SELECT count(*) AS n FROM orders;
`;

const range = (from: number, to: number) => Array.from({ length: to - from + 1 }, (_, i) => from + i);

/** The place of each name in the graph, and the size of its letters on the screen. */
const names = () =>
  page.locator(".node strong").evaluateAll((all: HTMLElement[]) =>
    all.map((name) => {
      const { left, right, top, width } = name.getBoundingClientRect();
      const pixels = (Number.parseFloat(getComputedStyle(name).fontSize) * width) / name.offsetWidth;
      return {
        text: name.textContent,
        left,
        right,
        top: top + scrollY,
        pixels,
        cut: name.scrollWidth > name.clientWidth,
      };
    }),
  );

let daemon: Daemon;

// The tests share one daemon and one page, and run in this order.
describe("long lists and large graphs, in Chromium", () => {
  before(async () => {
    const orders = range(1, KEYS).map((id) => `{"id":${id}}\n`);
    daemon = await start("run shop.sql", { "shop.sql": pipeline, "orders.jsonl": orders.join("") });
    await openBrowser(() => daemon.url);
    await page.goto(daemon.url);
    await signIn(READER_TOKEN);
    await same(
      () => daemon.get("states/total"),
      () => [{ n: KEYS }],
    );
  });

  after(async () => {
    await closeBrowser();
    await daemon?.kill();
  });

  afterEach(() => assert.deepEqual(problems.splice(0), []));

  const lists = (table: string, column: string, expected: number[]) =>
    same(
      async () => (await cells(table, column)).flat().map(Number),
      () => expected,
    );

  test("Explain leads to the changes beyond the newest 100", async () => {
    await open("explain?state=total");
    await lists("Changes", "Txid", range(6, BATCHES).reverse());
    await click("button", "Older");
    await lists("Changes", "Txid", [5, 4, 3, 2, 1]);
    await shows("101–105 of 105");
    assert(await page.getByRole("button", { name: "Older" }).isDisabled());
    await click("button", "Newest");
    await shows("1–100 of 105");
  });

  test("the advice of explain leads to the older changes", async () => {
    const command = `explain --server ${daemon.url} --token-file reader.token total --limit 100 --format csv`;
    const { stderr } = await daemon.run(command);
    const [, flags] = /to see 5 older changes, pass (.*), or/.exec(stderr) ?? assert.fail(stderr);
    const rest = await daemon.run(`${command} ${flags}`);
    assert.deepEqual(rest.stdout.match(/^\d+/gm), ["5", "4", "3", "2", "1"]);
    assert.doesNotMatch(rest.stderr, /older/);
  });

  test("Compare leads to the differences beyond the first 1,000", async () => {
    await open("states/by_id/compare?from=0");
    await lists("Differences", "id", range(1, 1000));
    await click("button", "Next");
    await lists("Differences", "id", range(1001, KEYS));
    assert(await page.getByRole("button", { name: "Next" }).first().isDisabled());
    await click("button", "Previous");
    await shows("Differences 1–1,000");
  });

  for (const count of [17, 100]) {
    test(`a graph of ${count} nodes is readable`, async () => {
      // The source, the table and the two materialized views are nodes too.
      const views = range(5, count).map((i) => `CREATE VIEW orders_${i} AS SELECT id + ${i} AS n FROM orders;`);
      await daemon.write("shop.sql", pipeline + views.join("\n"));
      await daemon.post("reload");
      await open("pipeline");
      await same(
        async () => (await names()).length,
        () => count,
      );
      const all = await names();
      const tiny = all.filter((name) => name.pixels < 10 || name.cut);
      assert.deepEqual(tiny, []);
      assert.equal(new Set(all.map(({ left, top }) => `${left} ${top}`)).size, count);
      assert(Math.max(...all.map((name) => name.right)) <= 1200, "it is wider than the window");
      assert(Math.max(...all.map((name) => name.top)) <= (count === 17 ? 700 : 1400), "it is one long column");
    });
  }
});
