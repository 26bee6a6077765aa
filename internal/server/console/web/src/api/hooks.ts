import { useEffect, useState } from "preact/hooks";
import { useStore, visible } from "../lib/store";
import { type ApiError, asApiError, get, type Query } from "./client";

const RETRY_MS = 5000;
/** The status of a view that fails on a row. Its earlier rows are no longer right. */
const VIEW_FAILED = 409;
/** No answer, a failed view, too many requests, and a transient failure. */
const RETRIED_STATUSES = [0, VIEW_FAILED, 429, 503];

export interface Resource<T> {
  /** The latest answer. It stays while a refresh fails. */
  data?: T;
  error?: ApiError;
  reload: () => void;
}

/**
 * Loads a query, and again `refreshMs` after each answer while the page is visible. A query that is refreshed slows
 * down when the daemon takes long, so that it keeps the daemon busy for about 4% of the time at most.
 */
export function useQuery<T>({ url, exact }: Query<T>, refreshMs?: number): Resource<T> {
  const [state, setState] = useState<{ url: string; data?: T; error?: ApiError }>({ url });
  const [reloads, setReloads] = useState(0);
  const suspended = !useStore(visible) && refreshMs !== undefined;

  // biome-ignore lint/correctness/useExhaustiveDependencies: a change of reloads starts the request again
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
        setState({ url, data });
        wait &&= Math.max(wait, Math.min(30_000, 24 * (performance.now() - began)));
      } catch (cause) {
        if (abort.signal.aborted) return;
        const error = asApiError(cause);
        setState((old) => ({
          url,
          error,
          data: old.url === url && error.status !== VIEW_FAILED ? old.data : undefined,
        }));
        if (RETRIED_STATUSES.includes(error.status)) wait = RETRY_MS;
      }
      if (wait !== undefined) timer = window.setTimeout(load, wait);
    }
    void load();
    return () => {
      abort.abort();
      clearTimeout(timer);
    };
  }, [url, exact, refreshMs, suspended, reloads]);

  function reload() {
    setState((old) => ({ ...old, error: undefined }));
    setReloads((n) => n + 1);
  }
  return state.url === url ? { data: state.data, error: state.error, reload } : { reload };
}

export interface Action {
  busy: boolean;
  error?: ApiError;
  run: (work: () => Promise<unknown>) => void;
}

/** Tracks an operation that the user starts. */
export function useAction(): Action {
  const [state, setState] = useState<{ busy: boolean; error?: ApiError }>({ busy: false });
  return {
    ...state,
    run(work) {
      setState({ busy: true });
      work().then(
        () => setState({ busy: false }),
        (cause) => setState({ busy: false, error: asApiError(cause) }),
      );
    },
  };
}
