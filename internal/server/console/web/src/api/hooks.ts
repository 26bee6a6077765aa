import { useEffect, useMemo, useState } from "preact/hooks";
import { type Route, route } from "../lib/route";
import { useStore, visible } from "../lib/store";
import { type ApiError, asApiError, get, type Query } from "./client";
import { generation } from "./live";

const RETRY_MS = 5000;
/** The status of a view that fails on a row. Its earlier rows are no longer right. */
const VIEW_FAILED = 409;
/** No answer, a failed view, too many requests, and a transient failure. */
const RETRIED_STATUSES = [0, VIEW_FAILED, 429, 503];
/** These say that the previous answer is wrong, and not only that there is no newer one. */
const REFUTING_STATUSES = [400, 404, VIEW_FAILED];

export interface Resource<T> {
  /** The latest answer of the current generation. It stays while a refresh fails. */
  data?: T;
  error?: ApiError;
  /** The user has asked again, and `data` is the previous answer. */
  pending?: boolean;
  reload: () => void;
}

interface Answer<T> {
  /** Says what the data is valid for. */
  scope: string;
  /** Identifies the user's request that it answers. */
  asked: object;
  data?: T;
  error?: ApiError;
}

/**
 * Loads a query, and again after each navigation, even to the same location, and in each generation.
 *
 * With `refreshMs`, it also loads it that long after each answer while the page is visible. It then slows down when the
 * daemon takes long, so that it keeps the daemon busy for about 4% of the time at most.
 */
export function useQuery<T>({ url, exact, lasting }: Query<T>, refreshMs?: number): Resource<T> {
  const [answer, setAnswer] = useState<Answer<T>>();
  const [reloads, setReloads] = useState(0);
  const suspended = !useStore(visible) && refreshMs !== undefined;
  const visit = useStore(route);
  const run = useStore(generation);
  const asked = useMemo(() => ({ visit, run, reloads }), [visit, run, reloads]);
  const scope = lasting ? url : `${run} ${url}`;

  useEffect(() => {
    if (suspended) return;
    const abort = new AbortController();
    let timer: number | undefined;
    async function load() {
      const began = performance.now();
      let wait = refreshMs;
      try {
        const data = await get<T>({ url, exact }, abort.signal);
        if (abort.signal.aborted) return;
        setAnswer({ scope, asked, data });
        wait &&= Math.max(wait, Math.min(30_000, 24 * (performance.now() - began)));
      } catch (cause) {
        if (abort.signal.aborted) return;
        const error = asApiError(cause);
        const keeps = !REFUTING_STATUSES.includes(error.status);
        setAnswer((old) => ({ scope, asked, error, data: keeps && old?.scope === scope ? old.data : undefined }));
        if (RETRIED_STATUSES.includes(error.status)) wait = RETRY_MS;
      }
      if (wait !== undefined) timer = window.setTimeout(load, wait);
    }
    void load();
    return () => {
      abort.abort();
      clearTimeout(timer);
    };
  }, [url, exact, scope, asked, refreshMs, suspended]);

  const reload = () => setReloads((n) => n + 1);
  if (answer?.scope !== scope) return { reload };
  const pending = answer.asked !== asked;
  return { data: answer.data, error: pending ? undefined : answer.error, pending, reload };
}

export interface Action {
  busy: boolean;
  error?: ApiError;
  run: (work: () => Promise<unknown>) => void;
}

/** Tracks an operation that the user starts. Its error lasts until the next navigation or generation. */
export function useAction(): Action {
  const [busy, setBusy] = useState(false);
  const [failure, setFailure] = useState<{ error: ApiError; visit: Route; run: number }>();
  const visit = useStore(route);
  const run = useStore(generation);
  return {
    busy,
    error: failure?.visit === visit && failure.run === run ? failure.error : undefined,
    run(work) {
      setBusy(true);
      setFailure(undefined);
      work()
        .catch((cause) => setFailure({ error: asApiError(cause), visit: route.value, run: generation.value }))
        .finally(() => setBusy(false));
    },
  };
}
