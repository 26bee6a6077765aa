import { useState } from "preact/hooks";
import { useQuery } from "../api/hooks";
import { api } from "../api/routes";
import { plural } from "../lib/format";
import type { Params } from "../lib/query";
import { href, navigate } from "../lib/route";
import { pathOf, selectRows } from "../lib/sql";
import { identifier } from "../lib/tokens";
import { Button, Field, Form, Pager } from "../ui/controls";
import { TxidLink } from "../ui/data";
import { Loaded, RowWarnings } from "../ui/feedback";
import { Card } from "../ui/layout";
import { useKept } from "../ui/paging";
import type { StateProps } from "./props";
import { ResultTable } from "./Result";

const PAGE_SIZE = 50;

/** All rows of a state or a stream, sorted by any column and filtered by any condition. Each page is a query in SQL. */
export function StateSort({ state, declared, params }: StateProps) {
  const [by, descending, where] = [params.get("by") ?? undefined, params.has("desc"), params.get("where") ?? ""];
  const [page, setPage] = useState(0);
  const table = declared ? pathOf(state.name) : [state.name];
  const text = selectRows(table, where, by === undefined ? undefined : { by, descending });
  // The other columns break ties, so that all pages have the same order.
  const columns = declared?.columns ?? [...(state.key ?? []), ...(state.values ?? [])];
  const others = columns.filter((c) => by !== undefined && c.name !== by);
  const ties = others.map((c) => `, ${identifier(c.name)}`).join("");
  const rows = useKept(
    useQuery(api.sql(`${text}${ties}\nLIMIT ${PAGE_SIZE + 1} OFFSET ${page * PAGE_SIZE}`, PAGE_SIZE)),
  );

  const change = (to: Params) => navigate(["states", state.name, "sort"], { by, desc: descending, where, ...to });
  const sort = (column: string) => ({
    order: column !== by ? undefined : descending ? ("descending" as const) : ("ascending" as const),
    toggle: () => change({ by: column, desc: column === by && !descending }),
  });
  const example = (state.values ?? state.key)?.[0]?.name ?? "column";

  return (
    <Card>
      <Form onSubmit={(values) => change({ where: values("where")[0] })}>
        <Field
          name="where"
          label="Where"
          placeholder={`a condition in SQL, such as ${identifier(example)} IS NOT NULL`}
          initial={where}
          wide
        />
        <Button icon="search">Filter</Button>
        <a class="button" href={href(["sql"], { q: text })}>
          Open in SQL
        </a>
      </Form>
      <Loaded from={rows}>
        {(result) => (
          <>
            <RowWarnings texts={result.warnings} />
            <ResultTable result={result} sort={sort} />
            <Pager
              previous={page > 0 ? () => setPage(page - 1) : undefined}
              next={result.more ? () => setPage(page + 1) : undefined}
            >
              Page {page + 1}, {plural(result.rows.length, "row")}, as of txid <TxidLink txid={result.txid} />
            </Pager>
          </>
        )}
      </Loaded>
    </Card>
  );
}
