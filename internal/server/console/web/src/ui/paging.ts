import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import type { Resource } from "../api/hooks";

/** Keeps the last page while the next one loads, so that the scroll position and the keyboard focus stay. */
export function useKept<T>(page: Resource<T>): Resource<T> {
  const last = useRef(page.data);
  if (page.data !== undefined || page.error) last.current = page.data;
  return { ...page, data: last.current };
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

/** Pages through a list that has only forward cursors, by remembering the cursors of the earlier pages. */
export function useCursor() {
  const [cursors, setCursors] = useState<string[]>([]);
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
