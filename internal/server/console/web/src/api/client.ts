import { type Params, queryString } from "../lib/query";
import { parseExact } from "../lib/value";
import { credentials } from "./credentials";
import type { Error as Failure, Position } from "./schema";

/** A failed request. The status is 0 if the daemon did not answer. */
export class ApiError extends Error {
  constructor(
    readonly status: number,
    message: string,
    readonly remedy?: string,
    /** Where the mistakes of a query are. */
    readonly positions?: Position[],
  ) {
    super(message);
  }
}

export const asApiError = (error: unknown): ApiError =>
  error instanceof ApiError
    ? error
    : new ApiError(0, "the daemon did not answer", "check that it is running and that this browser can reach it");

export const apiURL = (path: string, params: Params = {}): string => `api/v1/${path}${queryString(params)}`;

/** The highest txid that has been shown. Behind a load balancer, the next process to answer may not have it yet. */
let shownTxid = 0;

/** Makes later requests wait for a txid that the daemon has sent. */
export function noteTxid(txid: unknown): void {
  if (typeof txid === "number") shownTxid = Math.max(shownTxid, txid);
}

/** Lets later requests take any txid, because a restore may have undone those that were shown. */
export function forgetTxid(): void {
  shownTxid = 0;
}

async function request(url: string, init: RequestInit): Promise<Response> {
  const { token } = credentials.value;
  const headers = new Headers(init.headers);
  if (token) headers.set("Authorization", `Bearer ${token}`);
  const atLeast = init.method === undefined ? shownTxid : 0;
  if (atLeast > 0) headers.set("Tridentd-At-Least", String(atLeast));
  const response = await fetch(url, { ...init, headers });
  if (response.ok) return response;
  if (response.status === 401 && token === credentials.value.token)
    credentials.set({ ...credentials.value, refused: true });
  const body: { error?: Failure; positions?: Position[] } = await response.json().catch(() => ({}));
  const message =
    body.error?.message.replace(/^query: /, "") ?? `the server answered with HTTP status ${response.status}`;
  if (response.status === 504 && message.includes(`has not reached txid ${atLeast}`)) {
    forgetTxid(); // a restore has undone it, or the process has stopped before it
    return request(url, init);
  }
  // The daemon would advise a longer timeout, for which the console has no field.
  const isSlowSQL = body.error?.code === "timeout" && url.startsWith(apiURL("sql"));
  const remedy = isSlowSQL ? "select fewer rows by the leading key columns, or try again" : body.error?.remedy;
  throw new ApiError(response.status, message, remedy, body.positions);
}

/** A GET request whose answer has type T. */
export interface Query<T> {
  url: string;
  /** The answer holds rows, whose numbers must not be rounded. */
  exact?: boolean;
  /** A form is built from the answer. It stays until the next one arrives, even across a restart, and so does the input. */
  lasting?: boolean;
  /** Never set: it only carries the type. */
  answer?: T;
}

export async function get<T>({ url, exact }: Query<T>, signal?: AbortSignal): Promise<T> {
  const text = await (await request(url, { signal })).text();
  const answer = exact ? parseExact(text) : JSON.parse(text);
  if (exact) noteTxid(answer.txid);
  return answer as T;
}

export async function send(method: "POST" | "DELETE", url: string): Promise<void> {
  await (await request(url, { method })).text();
}

/** Saves an answer as a file once all of it has arrived. A link would neither carry the token nor report a failure. */
export async function download(url: string, signal: AbortSignal): Promise<void> {
  const response = await request(url, { signal });
  const content = await response.blob().catch(() => {
    const remedy = "try again; if it breaks off again, select fewer rows, or run `tridentd query` to see the cause";
    throw new ApiError(0, "the download broke off before its last row, so nothing was saved", remedy);
  });
  const href = URL.createObjectURL(content);
  const name = fileName(response.headers.get("Content-Disposition") ?? "");
  Object.assign(document.createElement("a"), { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), SAVING_MS);
}

/** How long the browser may take to begin saving a file. */
const SAVING_MS = 60_000;

/** The name in a Content-Disposition header, in any of the forms of RFC 6266. */
function fileName(header: string): string {
  const [, encoded, quoted, plain = ""] = /filename(?:\*=utf-8''(.*)|="(.*)"|=(.*))$/.exec(header) ?? [];
  return encoded ? decodeURIComponent(encoded) : (quoted?.replace(/\\(.)/g, "$1") ?? plain);
}

/** Reads server-sent events until the stream ends. It does not use EventSource, which cannot send a token. */
export async function readEvents(
  url: string,
  signal: AbortSignal,
  onEvent: (name: string, data: string) => void,
): Promise<void> {
  const { body } = await request(url, { signal, headers: { Accept: "text/event-stream" } });
  const reader = body?.pipeThrough(new TextDecoderStream()).getReader();
  let pending = "";
  for (let chunk = await reader?.read(); chunk && !chunk.done; chunk = await reader?.read()) {
    const events = (pending + chunk.value).split("\n\n");
    pending = events.pop() ?? "";
    for (const event of events) {
      const lines = event.split("\n");
      const field = (name: string) => lines.filter((l) => l.startsWith(name)).map((l) => l.slice(name.length).trim());
      const data = field("data:");
      if (data.length > 0) onEvent(field("event:")[0] ?? "message", data.join("\n"));
    }
  }
}
