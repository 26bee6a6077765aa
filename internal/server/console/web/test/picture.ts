// Takes the picture of the README and the guide. Run it with internal/server/console/picture.
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { OPERATOR_TOKEN, start } from "./daemon";
import { click, closeBrowser, openBrowser, page, problems, shows, signIn } from "./page";

/** The graph's rates cover ten seconds, so after this time they do not include the first load. */
const SETTLE_MS = 12_000;

/** The part of the window that ends below the graph. */
const CLIP = { x: 0, y: 0, width: 1200, height: 670 };

const demo = await start("demo --sql --log-level info", {});
try {
  await openBrowser(() => demo.url);
  await page.goto(demo.url);
  await signIn(OPERATOR_TOKEN);
  await click("link", "Pipeline");
  await shows("Busiest");
  problems.length = 0; // the requests before the sign-in were refused
  await sleep(SETTLE_MS);
  await shows("Healthy");
  await page.mouse.move(0, 0);
  assert.deepEqual(problems, []);
  await page.screenshot({ path: "../../../../docs/console.png", clip: CLIP });
} finally {
  await closeBrowser();
  await demo.kill();
}
