import assert from "node:assert/strict";
import { test } from "node:test";

test("requests ask for the highest txid that was shown, until a process cannot reach it", async (t) => {
  Object.assign(globalThis, {
    sessionStorage: { getItem: () => null },
    location: { pathname: "/" },
    document: { hidden: false, addEventListener() {} },
  });
  const { get, noteTxid } = await import("../src/api/client");
  const asked: (string | null)[] = [];
  let committed = 7;
  t.mock.method(globalThis, "fetch", async (_url: string, init: RequestInit) => {
    const atLeast = new Headers(init.headers).get("Tridentd-At-Least");
    asked.push(atLeast);
    if (Number(atLeast) <= committed) return Response.json({ txid: committed });
    const message = `this process is at txid ${committed}, and has not reached txid ${atLeast}`;
    return Response.json({ error: { message } }, { status: 504 });
  });
  const rows = () => get({ url: "rows", exact: true });

  await rows();
  noteTxid(5);
  await rows();
  committed = 3; // a restore
  assert.deepEqual(await rows(), { txid: 3 });
  await rows();
  assert.deepEqual(asked, [null, "7", "7", null, "3"]);
});
