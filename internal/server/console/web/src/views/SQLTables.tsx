import { useState } from "preact/hooks";
import { type Resource, useQuery } from "../api/hooks";
import { api } from "../api/routes";
import type { Catalog, Relation, StateSchema } from "../api/schema";
import { pathOf, type Readable, spelled } from "../lib/sql";
import { identifier } from "../lib/tokens";
import { Button, Filter } from "../ui/controls";
import { Icon } from "../ui/Icon";
import { Card } from "../ui/layout";
import { LOOKS } from "./relations";
import { isInternal, STATES_REFRESH_MS } from "./States";

/** With more tables than this, the list has a filter and does not show their columns at first. */
const FEW_TABLES = 8;

/** What a query can read: the tables and views of a pipeline in SQL, or else the states and streams. */
export function useReadables(catalog: Catalog): Resource<Readable[]> {
  const states = useQuery(api.states(), catalog.file ? undefined : STATES_REFRESH_MS);
  const streams = useQuery(api.streams(), catalog.file ? undefined : STATES_REFRESH_MS);
  if (catalog.file) {
    const readable = catalog.relations.filter((r) => !r.unreadable);
    return { data: readable.map((r) => ({ ...r, path: pathOf(r.name) })), reload: states.reload };
  }
  if (!states.data) return { ...states, data: undefined };
  if (!streams.data) return { ...streams, data: undefined };

  const describe =
    (kind: string) =>
    (s: StateSchema): [string, Readable] => [
      s.name,
      { path: [s.name], kind, columns: [...(s.key ?? []), ...(s.values ?? [])] },
    ];
  const stored = states.data.filter((s) => !isInternal(s, catalog) && s.kind !== "opaque");
  // In a Go pipeline, an operator's own state has the name of its stream, which takes its place.
  const byName = new Map([...stored.map(describe("state")), ...streams.data.map(describe("stream"))]);
  return { ...states, data: [...byName.values()] };
}

interface Props {
  tables: Readable[];
  onQuery: (table: Readable) => void;
  onInsert: (text: string) => void;
}

export function SQLTables({ tables, onQuery, onInsert }: Props) {
  const [filter, setFilter] = useState("");
  const few = tables.length <= FEW_TABLES;
  const matches = (name: string) => few || name.toLowerCase().includes(filter.toLowerCase());
  const shown = tables.filter(({ path, columns }) => matches(path.join(".")) || columns.some((c) => matches(c.name)));
  return (
    <Card
      title="Tables and columns"
      actions={!few && <Filter label="Filter tables" value={filter} onChange={setFilter} />}
    >
      <ul class="schema" aria-label="Tables and columns">
        {shown.map((table) => {
          const name = spelled(table.path);
          const { icon, color } = LOOKS[table.kind as Relation["kind"]] ?? LOOKS.table;
          return (
            <li key={name}>
              <details open={few}>
                <summary class={`named series-${color}`} title={`${name} (${table.kind})`}>
                  <Icon name={icon} />
                  <span>{name}</span>
                </summary>
                {table.columns.map((column) => (
                  <button
                    key={column.name}
                    type="button"
                    title={`Insert ${column.name}`}
                    onClick={() => onInsert(identifier(column.name))}
                  >
                    <span>{column.name}</span>
                    <small>{column.type}</small>
                  </button>
                ))}
              </details>
              <Button kind="quiet" icon="play" title={`Query ${name}`} onClick={() => onQuery(table)} />
            </li>
          );
        })}
        {shown.length === 0 && <li class="hint">{few ? "This pipeline stores no rows." : "Nothing matches."}</li>}
      </ul>
    </Card>
  );
}
