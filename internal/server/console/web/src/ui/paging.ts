import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import type { Resource } from "../api/hooks";
import { generation } from "../api/live";
import { route } from "../lib/route";
import { useStore } from "../lib/store";

/**
 * Keeps the last page while the next one loads, so that the scroll position and the keyboard focus stay. It returns the
 * number of the page that it shows, and drops a page of another `list`.
 */
export function useKept<T>(answer: Resource<T>, page = 1, list = ""): Resource<T> & { page: number } {
  const scope = `${useStore(generation)} ${list}`;
  const last = useRef({ scope, page, data: answer.data });
  if (answer.data !== undefined || answer.error || last.current.scope !== scope)
    last.current = { scope, page, data: answer.data };
  return { ...answer, data: last.current.data, page: last.current.page };
}

/** Returns a function that reports whether a row was not among the rows of the previous answer. */
export function useChanged<T>(rows: readonly T[]): (row: T) => boolean {
  const previous = useRef<Set<string> | null>(null);
  const current = useMemo(() => new Set(rows.map((row) => JSON.stringify(row))), [rows]);
  const before = useMemo(() => previous.current ?? current, [current]);
  useEffect(() => {
    previous.current = current;
  }, [current]);
  return (row) => !before.has(JSON.stringify(row));
}

/**
 * Pages through a list that has only forward cursors, by remembering the cursors of the earlier pages. It returns to the
 * first page after a navigation and in a new generation.
 */
export function useCursor() {
  const visit = useStore(route);
  const run = useStore(generation);
  const [kept, keep] = useState({ visit, run, cursors: [] as string[] });
  const cursors = kept.visit === visit && kept.run === run ? kept.cursors : [];
  const setCursors = (cursors: string[]) => keep({ visit, run, cursors });
  return {
    cursor: cursors.at(-1),
    page: cursors.length + 1,
    /** The properties of a Pager, given the cursor of the next page. */
    pager: (next?: string) => ({
      previous: cursors.length > 0 ? () => setCursors(cursors.slice(0, -1)) : undefined,
      next: next ? () => setCursors([...cursors.filter((c) => c !== next), next]) : undefined,
    }),
  };
}
