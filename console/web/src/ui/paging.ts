import { useState } from "preact/hooks";

/** Pages through a list that has only forward cursors, by remembering the cursors of the earlier pages. */
export function useCursor() {
  const [cursors, setCursors] = useState<string[]>([]);
  return {
    cursor: cursors.at(-1),
    page: cursors.length + 1,
    /** The properties of a Pager, given the cursor of the next page. */
    pager: (next?: string) => ({
      previous: cursors.length > 0 ? () => setCursors(cursors.slice(0, -1)) : undefined,
      next: next ? () => setCursors([...cursors, next]) : undefined,
    }),
  };
}
