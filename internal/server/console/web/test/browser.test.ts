import assert from "node:assert/strict";
import { text as readText } from "node:stream/consumers";
import { after, afterEach, before, describe, test } from "node:test";
import type * as S from "../src/api/schema";
import {
  type Daemon,
  eventually,
  LARGE,
  MARKUP,
  OPERATOR_TOKEN,
  order,
  READER_TOKEN,
  SHARDS,
  start,
  startDaemon,
  USERS,
} from "./daemon";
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

let daemon: Daemon;

const status = () => daemon.get<S.Status>("status");
const grouped = (n: number) => n.toLocaleString("en-US");

// The tests share one daemon and one page, and run in this order.
describe("the console in Chromium", () => {
  before(async () => {
    daemon = await startDaemon();
    await openBrowser(() => daemon.url);

    const count = async (state: string) => (await daemon.get<unknown[]>(`states/${state}`)).length;
    await same(
      () => count("by_user"),
      () => USERS + 1,
    );
    await same(
      () => count("_rejected"),
      () => 1,
    );
    await same(
      () => daemon.get("states/shard_total"),
      () => [{ n: SHARDS }],
    );
    await page.goto(daemon.url);
  });

  after(async () => {
    await closeBrowser();
    await daemon?.kill();
  });

  afterEach(async () => {
    assert.deepEqual(problems.splice(0), []);
    assert.equal(await page.locator("#injected, main img[src=x]").count(), 0, "user data became markup");
  });

  test("a token is needed, and a reader cannot pause", async () => {
    await signIn("wrong");
    await shows("does not accept this token");
    await signIn(READER_TOKEN);
    assert(await page.getByRole("button", { name: "Pause" }).isDisabled());
    await click("button", "Sign out");
    await signIn(OPERATOR_TOKEN);
    await shows("Healthy and keeping up");
  });

  test("an address with a token signs in, and does not stay in the address bar", async () => {
    await click("button", "Sign out");
    await page.getByLabel("Token", { exact: true }).waitFor();
    await page.goto(`${daemon.url}/#token=${OPERATOR_TOKEN}`);
    await shows("Healthy and keeping up");
    await click("button", "Sign out");
    await page.getByLabel("Token", { exact: true }).waitFor();
    await page.goto("about:blank");
    await page.goto(`${daemon.url}/#token=${OPERATOR_TOKEN}`);
    await shows("Healthy and keeping up");
    assert(!page.url().includes(OPERATOR_TOKEN));
  });

  test("the overview has the status and plots", async () => {
    await same(textOf(stat("Committed txid")), async () => `${(await status()).committed_txid}`);
    await same(textOf(stat("Lag")), () => "0");
    await same(
      () => page.locator(".chart canvas").count(),
      () => 5,
    );
  });

  test("the graph has the API's nodes, edges and totals", async () => {
    await page.keyboard.press("2");
    const graph = () => daemon.get<S.Graph>("graph");
    await same(
      () => cells("Operators", "Rows in", "Rows out", "Filtered"),
      async () =>
        (await daemon.get<S.OperatorStats[]>("operators")).map((o) => [
          grouped(o.rows_in),
          o.rows_out === undefined ? "–" : grouped(o.rows_out),
          grouped(o.filtered),
        ]),
    );
    await same(
      () => cells("States, tables and sinks", "Kind", "Total"),
      async () => (await graph()).nodes.filter((n) => !n.stats).map((n) => [n.kind, grouped(n.rows)]),
    );
    const { nodes, edges } = await graph();
    // The node of an operator includes its states.
    assert.deepEqual(
      await page.locator(".node strong").allTextContents(),
      nodes.filter((n) => n.kind !== "state").map((n) => n.name),
    );
    assert.equal(await page.locator(".edge").count(), edges.filter((e) => !e.to.startsWith("state:")).length);
    await page.locator('.node[title="by_user"]', { hasText: `${USERS + 1} rows` }).click();
    await page.locator(".facts").getByRole("link", { name: "by_user" }).waitFor();
  });

  test("offsets equal the API's on every page", async () => {
    await open("offsets");
    const offsets = async () =>
      (await daemon.get<S.Offsets>("offsets")).partitions.map((p) => [`${p.committed}`, `${p.txid}`]);
    const shown = () => cells("Partitions", "Committed", "Last batch");
    await same(shown, async () => (await offsets()).slice(0, 25));
    await click("button", "Next");
    await same(shown, async () => (await offsets()).slice(25));
    assert.equal(await page.locator(".heatmap button").count(), SHARDS + 2);
    await page.locator(".findings, .empty").waitFor();
  });

  test("a header sorts all rows, and a condition filters them", async () => {
    await open("states/by_user");
    const totals = async () => (await cells("Rows", "total")).flat();
    await click("button", "total");
    await same(totals, () => Array.from({ length: 50 }, (_, i) => `${i}`));
    await click("button", "Next");
    await same(totals, () => [...Array.from({ length: USERS - 50 }, (_, i) => `${50 + i}`), LARGE]);
    await click("button", "total");
    await page.locator('th[aria-sort="descending"]').waitFor();
    await fill("Where", "total < 3 -- a comment");
    await click("button", "Search");
    await same(totals, () => ["2", "1", "0"]);
    await click("link", "Open in SQL");
    await page.getByLabel("Query", { exact: true }).waitFor();
    await same(
      async () => (await cells("Result", "total")).flat(),
      () => ["2", "1", "0"],
    );
  });

  test("a stream has its own columns, and SQL reads it", async () => {
    await open("states");
    await click("link", "best");
    const best = [
      ["1", MARKUP, LARGE],
      ["2", "user-169", "69"],
      ["3", "user-168", "68"],
    ];
    await same(
      () => cells("Rows", "place", "user", "total"),
      () => best,
    );
    await open("states/best/rows?by=total&where=total+<+100");
    await same(
      () => cells("Rows", "place", "user", "total"),
      () => best.slice(1).toReversed(),
    );
    await click("link", "SQL");
    await click("button", "Query best");
    await same(
      () => cells("Result", "place", "user", "total"),
      () => best,
    );
    await shows("start the daemon with --pg-listen");
    await fill("Query", "SELECT * FROM best ORDER BY place DESC");
    await page.keyboard.press("Control+Enter");
    await same(
      () => cells("Result", "place", "user", "total"),
      () => best.toReversed(),
    );
    await fill("Query", "SELECT totl FROM best");
    await click("button", "Run");
    await shows("column 8");
    assert.match(problems.splice(0).join(), /^Failed to load resource.* 400 [^,]*$/);
    await click("button", "Query best"); // the page runs its last query again when it is opened
    await page.locator('table[aria-label="Result"]').waitFor();
  });

  test("rows equal the API's, with markup as text and every digit", async () => {
    await open("states");
    await click("link", "by_user");
    const rows = await daemon.get<{ user: string; total: number }[]>("states/by_user");
    const expected = rows.map((r) => [r.user, r.user === MARKUP ? LARGE : `${r.total}`]);
    const shown = () => cells("Rows", "user", "total");
    assert.equal(expected[0]?.[0], MARKUP);
    await same(shown, () => expected.slice(0, 50));
    await click("button", "Next");
    await same(shown, () => expected.slice(50));

    await page.keyboard.press("/");
    await page.keyboard.type("user-11*\n");
    await same(shown, () => expected.slice(11, 21));

    const [download] = await Promise.all([page.waitForEvent("download"), click("button", "JSON")]);
    assert.deepEqual(JSON.parse(await readText(await download.createReadStream())), rows.slice(11, 21));
  });

  test("a followed row changes, and explain and compare show how", async () => {
    await click("button", "Follow live");
    await daemon.append("orders.jsonl", order("user-110", 5, 3));
    await same(
      async () => (await cells("Rows", "total"))[0],
      () => ["15"],
    );

    const { changes } = await daemon.get<S.Explanation>("states/by_user/explain?key=user-110");
    const [update = 0, insert] = changes.map((c) => c.txid);
    await page.locator("main").getByRole("link", { name: "Explain" }).first().click();
    await same(
      () => cells("Changes", "Txid", "Change", "total"),
      () => [
        [`${update}`, "update", "10 → 15+5"],
        [`${insert}`, "insert", "10"],
      ],
    );

    await fill("user", MARKUP);
    await click("button", "Explain");
    await same(textOf(stat("total")), () => LARGE);

    await open(`states/by_user/compare?from=${update - 1}&to=${update}`);
    await same(
      () => cells("Differences", "Change", "user", "total"),
      () => [["changed", "user-110", "10 → 15+5"]],
    );
  });

  test("a windowed column is plotted", async () => {
    await page.mouse.move(0, 0); // the legend follows the pointer
    await open("states/hourly/plot");
    const windows = await daemon.get<{ orders: number }[]>("states/hourly");
    await same(textOf(page.locator(".legend")), () => `orders ${windows.at(-1)?.orders}`);
  });

  test("the ledger leads from an offset to its batch and record", async () => {
    const { batches } = await daemon.get<S.Batches>("batches?limit=60");
    await open(`ledger?to=${batches[0]?.txid}`);
    await same(
      () => cells("Batches", "Txid", "Records"),
      () => batches.map((b) => [`${b.txid}`, grouped(b.records)]),
    );

    await fill("Source", "orders");
    await fill("Offset", "0");
    await click("button", "Find");
    await same(
      async () => (await cells("Input records", "Offset", "Value"))[0],
      () => ["0", order(MARKUP, LARGE, 0).trim()],
    );

    await click("link", "Summary");
    const { ranges } = await daemon.get<S.LedgerEntry>("batches/find?source=orders&offset=0");
    await same(
      () => cells("Offset ranges", "Start", "End", "Digest"),
      () => ranges.slice(0, 25).map((r) => [`${r.start}`, `${r.end}`, r.digest]),
    );
  });

  test("rejected rows and dead letters have their causes", async () => {
    for (const [route, path] of [
      ["rejected", "rejected"],
      ["rejected/dead-letters", "dead-letters"],
    ] as const) {
      await open(route);
      const { rows } = await daemon.get<S.RejectedRows>(path);
      assert(rows[0]?.value?.text.includes(MARKUP));
      await same(
        () => cells("Rejected rows", "Cause", "Value"),
        () => rows.map((r) => [r.cause + r.step, r.value?.text]),
      );
    }
  });

  test("an operator verifies, creates a savepoint, pauses and resumes", async () => {
    await open("recovery");
    await click("button", "Verify");
    await shows("The replay gave the same results");

    await fill("Name", "a b");
    await click("button", "Create savepoint");
    await shows('the name "a b" is invalid');
    assert.match(problems.splice(0).join(), /400/);

    await fill("Name", "before-upgrade");
    await click("button", "Create savepoint");
    await same(
      async () => (await cells("Savepoints", "Name")).flat().includes("before-upgrade"),
      () => true,
    );

    for (const [button, paused] of [
      ["Pause", true],
      ["Resume", false],
    ] as const) {
      await click("button", button);
      await same(
        async () => (await status()).paused,
        () => paused,
      );
    }
  });

  test("every section fits a narrow screen, in the dark theme", async () => {
    await page.setViewportSize({ width: 360, height: 640 });
    await page.keyboard.press("t");
    assert.equal(await page.evaluate(() => getComputedStyle(document.documentElement).colorScheme), "dark");
    const headings = [
      "Overview",
      "Pipeline",
      "States",
      "SQL",
      "Offsets",
      "Ledger",
      "Explain a row",
      "Rejected rows",
      "Recovery",
    ];
    for (const [i, heading] of headings.entries()) {
      await page.keyboard.press(`${i + 1}`);
      await page.locator(`main:not(:has(.loading)) h1:text-is("${heading}")`).waitFor();
      assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), 360, heading);
    }
  });

  test("a failure is on top, with its cause and remedy", async () => {
    // A daemon that stops refuses reads until it has opened its store again, so the page's requests wait for that.
    const reopened = eventually(async () => {
      assert(daemon.log.some((line) => line.includes("staying up until shut down")));
      await daemon.get("states/strict_total");
    });
    await page.route("**/api/**", async (route) => {
      await reopened;
      await route.continue();
    });
    await open("overview");
    await daemon.append("strict.jsonl", "not JSON\n");
    await reopened;
    const notice = page.locator("main > :first-child").filter({ hasText: "Stopped by a permanent error" });
    const text = (await notice.textContent())?.toLowerCase() ?? "";
    const { message, remedy } = (await status()).last_error ?? {};
    for (const part of [message, remedy?.replaceAll("`", "")])
      assert(part && text.includes(part.toLowerCase()), `${part} is not in ${text}`);
    assert.equal(await notice.locator("code", { hasText: "--skip-record" }).count(), 1);
    await shows("The record: not JSON");

    await open("states/strict_total");
    await same(
      () => cells("Rows", "n"),
      () => [["1"]],
    );
    await shows("Stopped by a permanent error");
  });

  test("the failure stays when the daemon is lost", async () => {
    page.removeAllListeners("console"); // the browser logs each failed request
    await daemon.kill();
    await shows("The daemon no longer answers");
    await shows("The record: not JSON");
  });
});

const clustered = (brokers: string) => `
pipeline: clustered
connections: {kafka: {brokers: "${brokers}"}}
cluster: {slots: 2}
ledger: {changes: keep}
batch: {interval: 500ms}
sources:
  views: {kafka: {topics: [views]}, decode: json, types: {page: string}}
  words: {generate: {kind: words, count: 1}, decode: json, types: {n: int}, on_bad_record: skip}
streams:
  by_page: {from: views, steps: [{group_by: page}, {aggregate: {views: count()}}]}
  total: {from: by_page, steps: [{aggregate: {views: sum(views)}}]}
  unread: {from: words, steps: [{aggregate: {n: sum(n)}}]}
sinks:
  out: {from: total, file: {dir: out}}
`;

describe("the console on a cluster", () => {
  const started: Daemon[] = [];
  const workers = new Map<string, Daemon>();

  before(async () => {
    // The demo provides Kafka and the page views.
    const demo = await start("demo --rate 20 --log-level info", {});
    started.push(demo);
    const brokers = await eventually(async () => /Kafka on (\S+)/.exec(demo.log.join("\n"))?.[1] ?? assert.fail());
    for (const name of ["master", "worker"]) {
      daemon = await start(`run p.yaml --worker ${name}`, { "p.yaml": clustered(brokers) });
      started.push(daemon);
      workers.set(name, daemon);
      await eventually(async () => {
        const { ready, cluster } = await status();
        assert(ready && cluster?.master === "master" && cluster.slots.some((s) => s.worker === name));
      });
    }
    await openBrowser(() => daemon.url);
  });

  after(async () => {
    await closeBrowser();
    for (const process of started) await process.kill();
  });

  afterEach(() => assert.deepEqual(problems.splice(0), []));

  const positive = async (text: Promise<string | null | undefined>) => Number.parseFloat((await text) ?? "") > 0;
  const becomes = (check: () => Promise<boolean>) => same(check, () => true);

  for (const name of ["master", "worker"]) {
    test(`every view is right through the ${name}`, async () => {
      await page.goto("about:blank");
      daemon = workers.get(name) ?? assert.fail();
      await page.goto(daemon.url);
      await signIn(OPERATOR_TOKEN);

      await shows("Healthy and keeping up");
      await becomes(() => positive(stat("Throughput").textContent()));
      await becomes(async () => /^\d+$/.test((await stat("Lag").textContent()) ?? ""));
      await same(
        async () => (await cells("Slots", "Worker")).flat().sort(),
        () => ["master", "worker"],
      );
      await becomes(async () => (await cells("Sinks and mirrors", "Name")).flat().some((n) => n.startsWith("out")));
      await same(textOf(page.locator('nav a[href="#/rejected"] .badge')), () => "1");

      await open("pipeline");
      const node = (kind: string, title: string) => page.locator(`.node[title="${title}"]`, { hasText: kind });
      for (const [kind, title] of [
        ["source", "views"],
        ["operator", "by_page"],
        ["operator", "total"],
      ] as const) {
        await becomes(() => positive(node(kind, title).locator(".node-line span").first().textContent()));
      }
      const { edges } = await daemon.get<S.Graph>("graph");
      const into = (to: string) => edges.filter((e) => e.to === to).map((e) => e.from);
      assert.deepEqual(into("operator:total"), ["operator:by_page"]);
      assert.deepEqual(into("sink:out"), ["operator:total"]);
      assert.equal(await page.locator(".edge").count(), edges.filter((e) => !e.to.startsWith("state:")).length);

      // While the pipeline is paused, both workers must show the same data, and the lag grows.
      await click("button", "Pause");
      await shows("Paused");
      await becomes(async () => (await status()).in_flight.length === 0);
      const master = workers.get("master") ?? assert.fail();
      await open("overview");
      await becomes(() => positive(stat("Lag").textContent()));

      await open("offsets");
      await same(
        () => cells("Partitions", "Committed"),
        async () => (await master.get<S.Offsets>("offsets")).partitions.map((p) => [`${p.committed}`]),
      );
      await becomes(async () => (await cells("Partitions", "Lag")).flat().some((lag) => Number.parseInt(lag, 10) > 0));

      await open("ledger");
      await same(
        async () => (await cells("Batches", "Txid"))[0],
        async () => [`${(await master.get<S.Status>("status")).committed_txid}`],
      );

      await open("states/total");
      const [total] = await master.get<{ views: number }[]>("states/total");
      await same(
        () => cells("Rows", "views"),
        () => [[`${total?.views}`]],
      );
      await page.locator("main").getByRole("link", { name: "Explain" }).first().click();
      await same(textOf(stat("views")), () => `${total?.views}`);

      await open("rejected");
      await same(
        async () => (await cells("Rejected rows", "Cause")).length,
        () => 1,
      );

      await open("recovery");
      await click("button", "Verify");
      await shows("The replay gave the same results");
      await click("button", "Resume");
      await becomes(async () => !(await status()).paused);
    });
  }
});
