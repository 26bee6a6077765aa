import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text as readText } from "node:stream/consumers";
import { after, afterEach, before, describe, test } from "node:test";
import type * as S from "../src/api/schema";
import { keyText } from "../src/lib/value";
import { type Daemon, READER_TOKEN, start } from "./daemon";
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

/** Each type has a view whose second key column holds these values and a null. */
const TYPES: [string, unknown[]][] = [
  ["text", ["a\nb", "", "x ", "null", '"x "', "a*"]],
  ["char(4)", ["ab"]],
  ["numeric(12,2)", [5]],
  ["real", [0.1]],
  ["boolean", [true]],
  ["bytea", ["\\x00ff"]],
  ["date", ["2026-01-06"]],
  ["timestamp", ["2026-01-06T10:00:00.5"]],
  ["timestamptz", ["2026-01-05T15:00:00Z"]],
  ["interval", ["1 mon 2 days"]],
  ["jsonb", [{ b: 1.5, a: [1, "x"] }, "text"]],
  ["timestamptz[]", [["2026-01-06T10:00:00Z"]]],
];

const typedView = (i: number) =>
  `CREATE MATERIALIZED VIEW v${i} AS SELECT g, c${i} AS k, min(n) AS n FROM typed GROUP BY 1, 2;`;

const shop = `
SET timezone = 'Asia/Tokyo';
SET ledger.changes = 'keep';
CREATE TABLE typed (g text, n int, ${TYPES.map(([type], i) => `c${i} ${type}`).join(", ")})
  WITH (connector = 'file', paths = 'typed.jsonl', format = 'json');
${TYPES.map((_, i) => typedView(i)).join("\n")}
CREATE TABLE orders (id int PRIMARY KEY, shop text, who text, amount numeric(12,2), at timestamptz, note json)
  WITH (connector = 'file', paths = 'orders.jsonl', format = 'json');
CREATE MATERIALIZED VIEW daily AS SELECT date_trunc('day', at) AS day, who, sum(amount) AS total FROM orders GROUP BY 1, 2;
CREATE MATERIALIZED VIEW buyers AS SELECT shop, who, sum(amount) AS total FROM orders GROUP BY 1, 2;
CREATE INDEX ON buyers (total);
CREATE TABLE meter (day date, n int) WITH (connector = 'file', paths = 'readings.jsonl', format = 'json');
CREATE MATERIALIZED VIEW readings AS SELECT day, sum(n) AS n FROM meter GROUP BY day;
`;

const DAYS = 10_050;
const lines = (records: object[]) => records.map((record) => `${JSON.stringify(record)}\n`).join("");

const files = {
  "shop.sql": shop,
  "typed.jsonl": lines(
    [0, 1, 2, 3, 4, 5, 6].map((n) => ({
      g: "g",
      n,
      ...Object.fromEntries(TYPES.map(([, values], i) => [`c${i}`, values[n]])),
    })),
  ),
  "orders.jsonl": lines([
    { id: 1, shop: "east", who: "ann", amount: 30, at: "2026-01-05T20:00:00Z", note: { z: 1 } },
    { id: 2, shop: "east", who: "bob", amount: 20, at: "2026-01-05T10:00:00Z", note: { a: 1 } },
    { id: 3, shop: "west", who: "anna", amount: 10, at: "2026-01-05T10:00:00Z", note: { m: 1 } },
    { id: 4, shop: "=west", who: "andy", amount: 5, at: "2026-01-05T10:00:00Z", note: { n: 1 } },
  ]),
  "readings.jsonl": lines(
    Array.from({ length: DAYS }, (_, n) => ({ day: new Date(n * 86_400_000).toISOString().slice(0, 10), n })),
  ),
};

let daemon: Daemon;

const lists = (column: string, ...expected: string[]) =>
  same(
    async () => (await cells("Rows", column)).flat(),
    () => expected,
  );

async function search(fields: Record<string, string>) {
  for (const [label, text] of Object.entries(fields)) await fill(label, text);
  await click("button", "Search");
}

/** Opens a tab of a state, and waits until its form has replaced the previous one. */
async function visit(state: string, tab = "rows") {
  await open("states");
  await page.getByLabel("Filter by name").waitFor();
  await open(`states/${state}/${tab}`);
}

async function downloaded(format: string) {
  const [download] = await Promise.all([page.waitForEvent("download"), click("button", format)]);
  return { name: download.suggestedFilename(), text: await readText(await download.createReadStream()) };
}

describe("searching, sorting, plotting and downloading", () => {
  before(async () => {
    daemon = await start("run shop.sql --pg-listen off", files);
    await openBrowser(() => daemon.url);
    const counts = "SELECT (SELECT count(*) FROM readings) + (SELECT count(*) FROM orders) + count(*) AS n FROM v0";
    await same(
      () => daemon.get(`sql?q=${encodeURIComponent(counts)}`),
      () => [{ n: DAYS + 4 + 7 }],
    );
    await page.goto(daemon.url);
    await signIn(READER_TOKEN);
  });

  after(async () => {
    await closeBrowser();
    await daemon?.kill();
  });

  afterEach(() => assert.deepEqual(problems.splice(0), []));

  test("each key that the API shows finds its row, by each parameter and in SQL", async () => {
    for (const [i, [type]] of TYPES.entries()) {
      const { rows } = await daemon.get<S.Page>(`states/v${i}/rows?text=true`);
      for (const [, key, n] of rows.map((row) => row.cells)) {
        const text = encodeURIComponent(keyText(key ?? null, "string", type));
        const whole = [`key=g&key=${text}`, `match=k=${text}`].map((params) => `${params}&spelling=shown`);
        // The other texts are also parts of further keys.
        const isDistinct = key && (type !== "text" || key === "a\nb");
        const part = encodeURIComponent(String(key));
        const parts = isDistinct ? [`starts_with=k=${part}`, `contains=${part}`] : [];
        for (const params of [...whole, ...parts]) {
          const found = await daemon.get<S.Page>(`states/v${i}/rows?text=true&${params}`);
          const inSQL = await daemon.get<S.Result>(`sql/rows?text=true&q=TABLE+v${i}&state=v${i}&${params}`);
          const expected = [["g", key, n]];
          assert.deepEqual(
            [found.rows.map((row) => row.cells), inSQL.rows],
            [expected, expected],
            `${type}: ${params}`,
          );
        }
      }
    }
  });

  test("each key that the table shows finds its row", async () => {
    // The table shows the other types as the API does.
    for (const [i, [type, values]] of TYPES.entries()) {
      if (!["text", "numeric(12,2)", "timestamptz", "jsonb"].includes(type)) continue;
      await visit(`v${i}`);
      const shown = await cells("Rows", "k", "n");
      assert.equal(shown.length, values.length + 1);
      for (const [k = "", n = ""] of shown) {
        await search({ k });
        await lists("n", n);
      }
    }
  });

  test("a day is in the pipeline's zone, and any key column takes a prefix", async () => {
    await visit("daily");
    await search({ "day from": "2026-01-06" });
    await lists("day", "2026-01-06 00:00:00+09");
    await search({ "day from": "2026-01-05 00:00:00+09", who: "ann*" });
    await lists("who", "anna", "ann");
    await search({ "day from": "", who: "", "Key contains": "01-06" });
    await lists("who", "ann");
  });

  test("Explain takes a null key, and the key that it has filled in", async () => {
    await open("explain?state=v0");
    await fill("g", "g");
    await fill("k", "null");
    await click("button", "Explain");
    await same(textOf(stat("n")), () => "6");

    await visit("v0");
    await page.locator("tr", { hasText: '"a\\nb"' }).getByRole("link", { name: "Explain" }).click();
    await same(textOf(stat("n")), () => "0");
    await click("button", "Explain");
    await page.waitForURL(/key=/);
    await same(textOf(stat("n")), () => "0");
  });

  test("the Ledger takes a partition's name as it prints it", async () => {
    await open("offsets");
    const name = (await cells("Partitions", "Partition")).flat().find((text) => text.startsWith("orders"));
    await open("ledger");
    await fill("Partition", name ?? "");
    await fill("Offset", "2");
    await click("button", "Find");
    await page.waitForURL(/records\?source=orders.*offset=2/);
    await shows('"who":"anna"');
  });

  test("search, sort, filter and download select the same rows", async () => {
    await visit("buyers");
    await search({ who: "an*" });
    await lists("who", "andy", "ann", "anna");
    await click("button", "total");
    await lists("who", "andy", "anna", "ann");
    await search({ Where: "total < 25" });
    await lists("who", "andy", "anna");
    await click("button", "total");
    await lists("who", "anna", "andy");

    const csv = await downloaded("CSV");
    assert.match(csv.name, /^buyers-txid-\d+\.csv$/);
    assert.equal(csv.text, "shop,who,total\nwest,anna,10\n'=west,andy,5\n");
    await shows("so that no spreadsheet runs it as a formula");
    assert.deepEqual(JSON.parse((await downloaded("JSON")).text), [
      { shop: "west", who: "anna", total: "10" },
      { shop: "=west", who: "andy", total: "5" },
    ]);

    await page.locator("table").getByRole("link", { name: "Explain" }).first().click();
    await same(textOf(stat("total")), () => "10.00");
  });

  test("without a search by key, an index serves the order", async () => {
    const query = encodeURIComponent("EXPLAIN SELECT * FROM buyers ORDER BY total LIMIT 51");
    assert.match(JSON.stringify(await daemon.get(`sql?q=${query}&state=buyers`)), /index/);
  });

  test("rows with a json column are sorted, also by it", async () => {
    await visit("orders");
    await click("button", "amount");
    await lists("id", "4", "3", "2", "1");
    await click("button", "note");
    await lists("id", "2", "3", "4", "1");
  });

  test("a download that is refused or breaks off shows an error, and saves nothing", async (t) => {
    let saved = 0;
    page.on("download", () => saved++);
    await visit("buyers", "rows?where=1/(total-5)>0");
    await page.getByRole("alert").waitFor();
    await click("button", "CSV");
    await page.getByRole("alert").filter({ hasText: "ivision by zero" }).nth(1).waitFor();

    // The daemon reports a failure after the first rows in the same way.
    const breaking = createServer((_request, response) => {
      response.writeHead(200, { "Content-Type": "text/csv" });
      response.write("shop,who,total\n", () => response.socket?.end());
    });
    t.after(() => breaking.close());
    await once(breaking.listen(0, "127.0.0.1"), "listening");
    const url = `http://127.0.0.1:${(breaking.address() as AddressInfo).port}/`;
    await page.route("**/download?*", (route) => route.continue({ url }), { times: 1 });
    await visit("buyers");
    await click("button", "CSV");
    await shows("The download broke off before its last row");
    assert.equal(saved, 0);
    for (const problem of problems.splice(0)) assert.match(problem, /^Failed to load resource|^http:\/\/127/);
  });

  test("a view keyed by a date is plotted to its last row, with the search and the filter of its table", async () => {
    const last = textOf(page.locator(".legend b"));
    await page.mouse.move(0, 0); // the legend follows the pointer
    await visit("readings", "plot");
    await shows("Page 1, 10,000 rows");
    await click("button", "Next");
    await shows(`Page 2, ${DAYS - 10_000} rows`);

    await click("link", "Rows");
    await page.locator('table[aria-label="Rows"]').waitFor();
    await search({ day: "1970-02*", Where: "n < 34" });
    await lists("n", "31", "32", "33");
    await click("link", "Plot");
    await shows("Page 1, 3 rows");
    await same(last, () => "33");
  });
});
