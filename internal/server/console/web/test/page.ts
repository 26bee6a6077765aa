import assert from "node:assert/strict";
import { type Browser, chromium, type Locator, type Page } from "playwright-core";
import { eventually, PATIENCE_MS } from "./daemon";

let browser: Browser;
export let page: Page;
/** Console errors, exceptions, dialogs and requests to other origins since the last test. */
export const problems: string[] = [];

export const open = (route: string) => page.evaluate((hash) => location.assign(hash), `#/${route}`);
export const click = (role: "button" | "link", name: string) =>
  page.getByRole(role, { name, exact: true }).first().click();
export const fill = (label: string, text: string) => page.getByLabel(label, { exact: true }).fill(text);
export const shows = (text: string) => page.getByText(text).first().waitFor();
export const stat = (label: string) => page.locator(`dt:text-is("${label}") + dd`);

/** The texts of the named columns of a table. */
export function cells(table: string, ...columns: string[]): Promise<string[][]> {
  return page.locator(`table[aria-label="${table}"]`).evaluate((element: HTMLTableElement, wanted) => {
    const [head = [], ...rows] = [...element.rows].map((row) => [...row.cells]);
    const indexes = wanted.map((name) => head.findIndex((cell) => cell.firstChild?.textContent === name));
    return rows.map((row) => indexes.map((i) => row[i]?.textContent?.trim() ?? "no such column"));
  }, columns);
}

/** Waits until the page shows what is expected. Both sides are read again, because batches commit meanwhile. */
export function same(shown: () => Promise<unknown>, expected: () => unknown): Promise<void> {
  return eventually(async () => assert.deepEqual(await shown(), await expected()));
}

export const textOf = (locator: Locator) => () => locator.textContent();

export async function signIn(token: string) {
  await fill("Token", token);
  await click("button", "Sign in");
}

/** `origin` returns the address of the daemon under test. */
export async function openBrowser(origin: () => string) {
  browser = await chromium.launch({
    executablePath: process.env.CHROMIUM,
    args: ["--disable-gpu"],
    timeout: 2 * PATIENCE_MS,
  });
  const context = await browser.newContext({
    viewport: { width: 1200, height: 700 },
    colorScheme: "light",
    reducedMotion: "reduce",
  });
  context.setDefaultTimeout(PATIENCE_MS);
  page = await context.newPage();
  page.on("console", (message) => message.type() === "error" && problems.push(message.text()));
  page.on("pageerror", (error) => problems.push(String(error.stack)));
  page.on("dialog", (dialog) => problems.push(`dialog: ${dialog.message()}`) && dialog.dismiss());
  page.on("request", (request) => request.url().startsWith(`${origin()}/`) || problems.push(request.url()));
}

export const closeBrowser = () => browser?.close();
