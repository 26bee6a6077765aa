import assert from "node:assert/strict";
import { after, afterEach, before, describe, test } from "node:test";
import { type Daemon, MARKUP, READER_TOKEN, start } from "./daemon";
import { cells, click, closeBrowser, open, openBrowser, page, problems, same, shows, signIn } from "./page";

const BALLOTS = ["a", "b", "c", "d"];

const pipeline = `
SET pipeline = 'shop';
CREATE TABLE orders (customer text, at timestamptz) WITH (
  connector = 'file', paths = 'orders-*.jsonl', format = 'json', event_time = 'at', lateness = '1m', idle = '1h'
);
CREATE MATERIALIZED VIEW hourly AS
  SELECT window_start, count(*) AS n FROM orders, tumble(at, interval '1 hour') GROUP BY window_start;
CREATE TABLE clicks (customer text, n bigint) WITH (connector = 'file', paths = 'clicks.jsonl', format = 'json');
CREATE MATERIALIZED VIEW latest AS SELECT DISTINCT ON (customer) customer, n FROM clicks ORDER BY customer, n DESC;
CREATE TABLE votes (a text, b text, c text, d text) WITH (connector = 'file', paths = 'votes.jsonl', format = 'json');
${BALLOTS.map((c) => `CREATE MATERIALIZED VIEW by_${c} AS SELECT ${c}, count(*) AS n FROM votes GROUP BY 1;`).join("\n")}
`;

const order = (time: string) => `{"customer":"ann","at":"2024-05-01T${time}:00Z"}\n`;

let daemon: Daemon;

// The tests share one daemon and one page, and run in this order.
describe("the explanations of missing and slow results, in Chromium", () => {
  before(async () => {
    daemon = await start("run shop.sql", {
      "shop.sql": pipeline,
      "clicks.jsonl": "",
      "votes.jsonl": "",
      "orders-a.jsonl": order("12:10"),
      "orders-b.jsonl": order("09:10"),
      "orders-c.jsonl": order("12:05"),
    });
    await openBrowser(() => daemon.url);
    await page.goto(daemon.url);
    await signIn(READER_TOKEN);
  });

  after(async () => {
    await closeBrowser();
    await daemon?.kill();
  });

  afterEach(() => assert.deepEqual(problems.splice(0), []));

  const waiting = () => cells("Waiting results", "Results of", "What waits", "Waits for", "Next due");

  test("the overview names the partition, and what waits for it", async () => {
    await shows("orders/orders-b.jsonl-0 holds the watermark back");
    await shows("if the partition is meant to be quiet, shorten idle");
    assert.equal(await page.getByText("Healthy and keeping up").count(), 0);
    await same(waiting, () => [
      [
        "hourlyGROUP BY",
        "2 open windows",
        "orders/orders-b.jsonl-0a later record in this partition",
        "2024-05-01 10:00:0051 min after the watermark",
      ],
    ]);
  });

  test("the offsets have each partition's event time", async () => {
    await click("link", "Show offsets");
    await same(
      () => cells("Partitions", "Event time"),
      () => [
        ["–"],
        ["2024-05-01 12:10:00"],
        ["2024-05-01 09:10:003 h behindholds the watermark"],
        ["2024-05-01 12:05:005 min behind"],
        ["–"],
      ],
    );
  });

  test("the notice ends when the partition has caught up", async () => {
    await open("overview");
    await daemon.append("orders-b.jsonl", order("12:09"));
    await daemon.append("orders-c.jsonl", order("12:08"));
    await shows("Healthy and keeping up");
    await same(waiting, () => [
      [
        "hourlyGROUP BY",
        "1 open window",
        "orders/orders-c.jsonl-0a later record in this partition",
        "2024-05-01 13:00:0053 min after the watermark",
      ],
    ]);
  });

  test("a key with half of the rows is named, as text, and the pipeline stays healthy", async () => {
    assert.equal(await page.getByText("Hot key").count(), 0);
    const clicks = Array.from({ length: 4000 }, (_, n) => JSON.stringify({ customer: n % 2 ? MARKUP : `c${n}`, n }));
    await daemon.append("clicks.jsonl", `${clicks.join("\n")}\n`);
    await shows("Hot key");
    const text = await page.locator(".notice", { hasText: "Hot key" }).textContent();
    assert.match(text ?? "", /% of the recent rows of .* in view latest .* have customer = "<img src=x/);
    assert.equal(await page.locator("#injected, main img[src=x]").count(), 0, "user data became markup");
    await shows("Healthy and keeping up");
  });

  test("all hot keys can be shown, also those among three keys", async () => {
    const votes = Array.from({ length: 4000 }, (_, n) => {
      const key = n % 100 < 56 ? "hot" : ["warm", "cold"][n % 2]; // the estimate is sampled, so this is above half
      return JSON.stringify(Object.fromEntries(BALLOTS.map((column) => [column, key])));
    });
    await daemon.append("votes.jsonl", `${votes.join("\n")}\n`);
    await click("button", "Show all 5");
    for (const column of BALLOTS) await shows(`have ${column} = "hot"`);
  });

  test("a partition whose old records are rejected is named, with the one remedy that helps", async () => {
    await daemon.append("orders-b.jsonl", order("12:30"));
    await daemon.append("orders-c.jsonl", order("12:30"));
    await same(waiting, () => [
      [
        "hourlyGROUP BY",
        "1 open window",
        "orders/orders-a.jsonl-0a later record in this partition",
        "2024-05-01 13:00:0051 min after the watermark",
      ],
    ]);
    await daemon.append("orders-a.jsonl", order("09:10"));
    await shows("orders/orders-a.jsonl-0 delivers only old records, which are rejected as late");
    await shows("it delivers old records");
    const notices = await page.locator(".notice.warn").allTextContents();
    assert.equal(notices.length, 1);
    assert.match(notices[0] ?? "", /What to do: Correct the event times that its producer writes/);
    assert.doesNotMatch(notices[0] ?? "", /idle|later record/);
    assert.equal(await page.getByText("Healthy and keeping up").count(), 0);
  });

  test("the remedy for a paused pipeline is to resume", async () => {
    await daemon.post("pause");
    await shows("it is paused");
    await page.locator(".notice", { hasText: "Paused after" }).getByText("resume shop.sql").waitFor();
    assert.equal(await page.getByText(/later record|producer/).count(), 0);
  });
});
