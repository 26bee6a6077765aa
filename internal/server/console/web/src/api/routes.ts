import type { Params } from "../lib/query";
import { apiURL, download, type Query, send } from "./client";
import type * as S from "./schema";

const query = <T>(path: string, params?: Params): Query<T> => ({ url: apiURL(path, params) });

const lasting = <T>(path: string): Query<T> => ({ url: apiURL(path), lasting: true });

const stateURL = (name: string, route: string, params: Params) =>
  apiURL(`states/${encodeURIComponent(name)}/${route}`, params);

const stateQuery = <T>(name: string, route: string, params: Params): Query<T> => ({
  url: stateURL(name, route, params),
  exact: true,
});

/** Every query of the console. The parameters are described in internal/server/openapi.yaml. */
export const api = {
  session: () => lasting<S.Session>("session"),
  history: () => query<S.History>("history"),
  graph: () => query<S.Graph>("graph"),
  operators: () => query<S.OperatorStats[]>("operators"),
  offsets: () => query<S.Offsets>("offsets"),
  waits: () => query<S.Waits>("waits"),
  doctor: () => query<S.Finding[]>("doctor"),
  batches: (params: Params) => query<S.Batches>("batches", params),
  batch: (txid: string | number) => query<S.LedgerEntry>(`batches/${encodeURIComponent(txid)}`),
  findBatch: (params: Params) => query<S.LedgerEntry>("batches/find", params),
  records: (txid: number, params: Params) => query<S.Records>(`batches/${txid}/records`, params),
  states: () => lasting<S.StateSchema[]>("states"),
  streams: () => lasting<S.StateSchema[]>("streams"),
  sql: (q: string, limit: number, params?: Params): Query<S.Result> => ({
    url: apiURL("sql/rows", { q, limit, text: true, ...params }),
    exact: true,
  }),
  rows: (state: string, params: Params) => stateQuery<S.Page>(state, "rows", params),
  diff: (state: string, params: Params) => stateQuery<S.Diff>(state, "diff", { ...params, text: true }),
  explain: (state: string, params: Params) =>
    stateQuery<S.Explanation>(state, "explain", { ...params, text: true, spelling: "shown" }),
  rejected: (params: Params) => query<S.RejectedRows>("rejected", params),
  deadLetters: (params: Params) => query<S.DeadLetters>("dead-letters", params),
  savepoints: () => query<S.Savepoints>("savepoints"),
  verification: () => query<S.Verification>("verify"),
};

/** The most time that the daemon gives a query before its first row. */
const LONGEST_TIMEOUT = "10m";

export const actions = {
  pause: () => send("POST", apiURL("pause")),
  resume: () => send("POST", apiURL("resume")),
  createSavepoint: (name?: string) => send("POST", apiURL("savepoints", { name })),
  verify: () => send("POST", apiURL("verify")),
  cancelVerification: () => send("DELETE", apiURL("verify")),
  /** Removes the API's cookie, with which the console would still be let in after it has forgotten its tokens. */
  endSession: () => send("DELETE", apiURL("session")),
  downloadSQL: (q: string, params: Params, signal: AbortSignal) =>
    download(apiURL("sql", { ...params, q, _timeout: LONGEST_TIMEOUT }), signal),
  downloadState: (state: string, params: Params, signal: AbortSignal) =>
    download(stateURL(state, "download", params), signal),
};
