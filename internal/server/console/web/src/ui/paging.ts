import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import type { Resource } from "../api/hooks";
import { generation } from "../api/live";
import { route } from "../lib/route";
import { useStore } from "../lib/store";

/** Keeps the last page while the next one loads, so that the scroll position and the keyboard focus stay. */
export function useKept<T>(page: Resource<T>): Resource<T> {
  const run = useStore(generation);
  const last = useRef({ run, data: page.data });
  if (page.data !== undefined || page.error || last.current.run !== run) last.current = { run, data: page.data };
  return { ...page, data: last.current.data };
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
