import assert from "node:assert/strict";
import { text as readText } from "node:stream/consumers";
import { after, afterEach, before, describe, test } from "node:test";
import type { Route } from "playwright-core";
import { type Daemon, READER_TOKEN, start } from "./daemon";
import { cells, click, closeBrowser, fill, open, openBrowser, page, problems, same, shows, signIn } from "./page";

const HOURS = 5;
const IDS = 60;
const clicks = Array.from({ length: IDS }, (_, id) => ({
  id,
  who: id % 2 === 0 ? null : "null",
  at: `2026-01-06T0${Math.floor((id * HOURS) / IDS)}:00:00Z`,
}));

const files = {
  "clicks.yaml": `pipeline: clicks
sources:
  clicks:
    file: {paths: [clicks.jsonl]}
    decode: json
    types: {id: int, who: string, at: timestamp}
    time: {field: at, lateness: 1m}
streams:
  hourly: {from: clicks, steps: [{window: {tumbling: 1h}}, {group_by: [who]}, {aggregate: {least: min(id)}}]}
  ids: {from: clicks, steps: [{group_by: [id]}, {aggregate: {n: count()}}]}
`,
  "clicks.jsonl": clicks.map((record) => `${JSON.stringify(record)}\n`).join(""),
};

let daemon: Daemon;

const field = (label: string) => page.getByLabel(label, { exact: true });

const lists = (column: string, ...expected: number[]) =>
  same(
    async () => (await cells("Rows", column)).flat(),
    () => expected.map(String),
  );

/** Opens a page without the input of the previous one. */
async function visit(route: string) {
  await open("states");
  await page.getByLabel("Filter by name").waitFor();
  await open(`states/${route}`);
}

/** Returns the request that `cause` makes. It waits until the test answers it. */
async function held(url: RegExp, cause: () => Promise<unknown>): Promise<Route> {
  let hold: (route: Route) => void = () => {};
  const request = new Promise<Route>((resolve) => {
    hold = resolve;
  });
  await page.route(url, hold, { times: 1 });
  await cause();
  return request;
}

async function downloadedRows(): Promise<number> {
  const [download] = await Promise.all([page.waitForEvent("download"), click("button", "JSON")]);
  return JSON.parse(await readText(await download.createReadStream())).length;
}

function forgetRefusals() {
  for (const problem of problems.splice(0)) assert.match(problem, /^Failed to load resource/);
}

describe("changing a selection", () => {
  before(async () => {
    daemon = await start("run clicks.yaml --pg-listen off", files);
    await openBrowser(() => daemon.url);
    await same(
      async () => (await daemon.get<unknown[]>("states/ids")).length,
      () => IDS,
    );
    await page.goto(daemon.url);
    await signIn(READER_TOKEN);
  });

  after(async () => {
    await closeBrowser();
    await daemon?.kill();
  });

  afterEach(() => assert.deepEqual(problems.splice(0), []));

  test("a filter, a search and an order cover all windows unless some are chosen", async () => {
    await visit("hourly/rows");
    await lists("least", 36, 37, 48, 49);
    await shows("Only the last 2 windows are shown");
    await click("button", "least");
    await lists("least", 0, 1, 12, 13, 24, 25, 36, 37, 48, 49);
    await visit("hourly/rows?where=least<2");
    await lists("least", 0, 1);
    await visit("hourly/rows?key=&key=null");
    await lists("least", 0, 12, 24, 36, 48);
    await page.getByLabel("Windows").selectOption("2");
    await lists("least", 36, 48);
  });

  test("the table and the plot download the same rows", async () => {
    for (const tab of ["rows", "plot"]) {
      await visit(`hourly/${tab}`);
      assert.equal(await downloadedRows(), 2 * HOURS);
      await visit(`hourly/${tab}?windows=2`);
      assert.equal(await downloadedRows(), 2 * 2);
    }
  });

  test("the plot has one line for a null and another for the text null", async () => {
    await visit("hourly/plot");
    await same(
      async () => (await page.locator(".legend").textContent())?.match(/"?null"?/g)?.sort(),
      () => ['"null"', "null"],
    );
  });

  test("typed text and the focus stay until Clear", async () => {
    await visit("hourly/rows");
    await fill("Where", "least < 2");
    await click("button", "least");
    await page.waitForURL(/by=least/);
    await page.getByLabel("Windows").selectOption("10");
    await page.waitForURL(/windows=10/);
    assert.equal(await field("Where").inputValue(), "least < 2");
    await field("Where").press("Enter");
    await lists("least", 0, 1);
    assert.ok(await field("Where").evaluate((input) => input === document.activeElement));

    await fill("who", "ann");
    await click("button", "Clear");
    await same(
      async () => [await field("Where").inputValue(), await field("who").inputValue()],
      () => ["", ""],
    );
  });

  test("rows keep the number of their page while the next one loads", async () => {
    await visit("ids/rows");
    const next = await held(/rows\?.*cursor=/, () => click("button", "Next"));
    assert.match((await page.locator(".pager").textContent()) ?? "", /^Page 1, 50 rows/);
    await next.continue();
    await shows("Page 2, 10 rows");
  });

  test("a mistake in a filter has no position", async () => {
    await visit("ids/rows?where=nn>0");
    const text = (await page.getByRole("alert").textContent()) ?? "";
    assert.match(text, /nn/);
    assert.doesNotMatch(text, /line \d/i);
    forgetRefusals();
  });

  test("a sorted download has a long timeout, and reports a failure on another page", async () => {
    await visit("ids/rows?by=n");
    const request = await held(/sql\?.*format=csv/, () => click("button", "CSV"));
    const url = new URL(request.request().url());
    assert.equal(url.searchParams.get("_timeout"), "10m");
    await click("button", "Clear");
    await visit("hourly/rows");
    await shows("Only the last 2 windows are shown");
    url.searchParams.set("_at_least", "1000000"); // it never commits, so the daemon reports a timeout
    url.searchParams.set("_timeout", "1ms");
    await request.continue({ url: url.href });
    await shows("The download has failed");
    await shows("Select fewer rows by the leading key columns, or try again");
    forgetRefusals();
  });

  test("a download can be cancelled", async () => {
    await visit("ids/rows");
    const request = await held(/download\?/, () => click("button", "CSV"));
    const aborted = page.waitForEvent("requestfailed", (failed) => failed === request.request());
    await click("button", "Cancel");
    await aborted;
    assert.equal(await downloadedRows(), IDS);
    assert.equal(await page.getByRole("alert").count(), 0);
  });
});
