import assert from "node:assert/strict";
import { test } from "node:test";
import { bytes, duration, utcTime } from "../src/lib/format";
import { keyParams } from "../src/lib/selection";
import { difference, ExactNumber } from "../src/lib/value";

test("differences are exact", () => {
  assert.equal(difference("0.1", "0.30"), "+0.20");
  assert.equal(difference("-0.5", "-0.75"), "−0.25");
  assert.equal(difference(1, new ExactNumber("9007199254740995")), "+9007199254740994");
  assert.equal(difference(null, 1), undefined);
});

test("quantities have the largest unit that fits", () => {
  assert.deepEqual([0, 1023, 1536, 2 ** 31].map(bytes), ["0 B", "1,023 B", "1.5 KiB", "2 GiB"]);
  assert.deepEqual([0.00025, 0.0123, 59, 61, 7200, -90].map(duration), [
    "250 µs",
    "12.3 ms",
    "59 s",
    "1 min 1 s",
    "2 h",
    "-1 min 30 s",
  ]);
});

test("times without a zone are UTC", () => {
  assert.equal(utcTime("2024-05-01"), "2024-05-01T00:00:00Z");
  assert.equal(utcTime("2024-05-01 10:30"), "2024-05-01T10:30:00Z");
  assert.equal(utcTime("2024-05-01T10:30:00+02:00"), "2024-05-01T10:30:00+02:00");
});

test("leading search fields select a range, and the others filter it", () => {
  const [a, b] = [
    { name: "a", type: "string" },
    { name: "b", type: "string" },
  ];
  const start = { name: "window_start", type: "timestamp" };
  const none = { key: [], match: [], starts_with: [] };
  assert.deepEqual(keyParams([a, b], ["x", "y*"]), { ...none, key: ["x"], prefix: "y" });
  assert.deepEqual(keyParams([a, b], ["x*", "y"]), { ...none, match: ["b=y"], prefix: "x" });
  assert.deepEqual(keyParams([a, b], ["", "y"]), { ...none, match: ["b=y"] });
  assert.deepEqual(keyParams([a, b], ["", "y*"]), { ...none, starts_with: ["b=y"] });
  assert.deepEqual(keyParams([start, a], ["2024-05-01", "x"]), { ...none, match: ["a=x"], from: "2024-05-01" });
});
