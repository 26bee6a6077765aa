import { useCallback, useEffect, useRef, useState } from "preact/hooks";
import type { Position } from "../api/schema";
import { navigate } from "../lib/route";
import { exampleFor, offsetOf, type Readable } from "../lib/sql";
import { Button } from "../ui/controls";
import { Editor, insert } from "../ui/Editor";
import { Loaded } from "../ui/feedback";
import { Card, Page } from "../ui/layout";
import { Psql } from "./Psql";
import type { ViewProps } from "./props";
import { Result } from "./Result";
import { SQLTables, useReadables } from "./SQLTables";

const MAX_ROWS = 1000;
const REFRESH_MS = 1000;

/** What the page showed when the user left it. The link in the navigation returns to that. */
let last: { query: string; draft: string } | undefined;

export function SQL({ route: { params }, status, catalog }: ViewProps) {
  const readables = useReadables(catalog);
  return (
    <Page
      title="SQL"
      note="Read-only queries in PostgreSQL's dialect, over the committed rows."
      actions={<Psql status={status} />}
    >
      <Loaded from={readables}>{(tables) => <Workbench params={params} tables={tables} />}</Loaded>
    </Page>
  );
}

/** A query that is cheap to run: the first rows of something that is stored, and preferably of a view. */
function firstQuery(tables: Readable[]): string {
  const table = tables.find((t) => t.kind === "materialized view") ?? tables.find((t) => t.kind !== "view");
  return table ? exampleFor(table) : "SELECT now()";
}

function Workbench({ params, tables }: { params: URLSearchParams; tables: Readable[] }) {
  const [initial] = useState(() => last?.query ?? firstQuery(tables));
  const query = params.get("q") ?? initial;
  // Each run has its own address, so that the same text can run again and Back returns to the previous query.
  const run = Number(params.get("run")) || 0;
  const live = params.has("live");
  const [edit, setEdit] = useState(last);
  const draft = edit?.query === query ? edit.draft : query;
  // A result reports its mistakes after it is shown. Until then, these are those of the previous query.
  const [reported, setReported] = useState<{ query: string; positions?: Position[] }>();
  const setPositions = useCallback((positions?: Position[]) => setReported({ query, positions }), [query]);
  const positions = reported?.query === query ? reported.positions : undefined;
  const field = useRef<HTMLTextAreaElement>(null);

  useEffect(() => {
    last = { query, draft };
  }, [query, draft]);

  function start(text: string, options = { live }) {
    if (!text.trim()) return;
    setEdit({ query, draft: text }); // until the address has changed
    navigate(["sql"], { q: text, run: run + 1, ...options });
  }
  // biome-ignore lint/correctness/useExhaustiveDependencies: an earlier run shows its own text again
  useEffect(() => setEdit((old) => (old?.query === query ? old : undefined)), [query, run]);

  return (
    <div class="workbench">
      <div>
        <section class="card query">
          <Editor
            text={draft}
            onInput={(text) => setEdit({ query, draft: text })}
            onRun={() => start(draft)}
            tables={tables}
            mistakes={draft === query ? (positions ?? []).map((position) => offsetOf(query, position)) : []}
            field={field}
          />
          <footer class="controls">
            <Button kind="primary" icon="play" disabled={!draft.trim()} onClick={() => start(draft)}>
              Run
            </Button>
            <Button
              icon="overview"
              title="Run the query again every second"
              pressed={live}
              onClick={() => (live ? navigate(["sql"], { q: query, run }) : start(draft, { live: true }))}
            >
              Live
            </Button>
            <span class="hint wide-only">
              <kbd>Ctrl</kbd> <kbd>Enter</kbd> runs, <kbd>Ctrl</kbd> <kbd>Space</kbd> suggests, <kbd>Tab</kbd> completes
            </span>
          </footer>
        </section>
        <Card>
          <Result
            key={`${run} ${query}`}
            text={query}
            limit={MAX_ROWS}
            refreshMs={live ? REFRESH_MS : undefined}
            onMistakes={setPositions}
          />
        </Card>
      </div>
      <SQLTables
        tables={tables}
        onQuery={(table) => start(exampleFor(table))}
        onInsert={(text) => field.current && insert(field.current, text)}
      />
    </div>
  );
}
