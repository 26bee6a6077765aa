import { useAction, useQuery } from "../api/hooks";
import { actions, api } from "../api/routes";
import type { Result } from "../api/schema";
import { plural } from "../lib/format";
import { navigate } from "../lib/route";
import { Button, Form, Pager } from "../ui/controls";
import { Cell, heading, TxidLink } from "../ui/data";
import { Empty, Failure, Loaded, RowWarnings } from "../ui/feedback";
import { Card, Page } from "../ui/layout";
import { type Column, Table } from "../ui/Table";
import type { ViewProps } from "./props";

const MAX_ROWS = 1000;

export function SQL({ route: { params } }: ViewProps) {
  const text = params.get("q") ?? "";
  // Each run has its own address, so that the same text can run again and Back returns to the previous query.
  const run = Number(params.get("run")) || 0;
  return (
    <Page
      title="SQL"
      note="One SELECT over the committed states and streams, in PostgreSQL's dialect. It cannot change anything."
    >
      <Card>
        <Form onSubmit={(values) => navigate(["sql"], { q: values("q")[0], run: run + 1 })}>
          <label class="field editor">
            <span>Query</span>
            <textarea
              key={text}
              name="q"
              aria-label="Query"
              rows={6}
              defaultValue={text}
              placeholder="SELECT * FROM state ORDER BY total DESC LIMIT 10"
              required
              spellcheck={false}
              onKeyDown={(event) => {
                if (event.key === "Enter" && (event.ctrlKey || event.metaKey))
                  event.currentTarget.form?.requestSubmit();
              }}
            />
          </label>
          <Button kind="primary" icon="play" title="Ctrl+Enter">
            Run
          </Button>
        </Form>
      </Card>
      {text && <Answer key={run} text={text} />}
    </Page>
  );
}

function Answer({ text }: { text: string }) {
  const action = useAction();
  return (
    <Card>
      <Failure error={action.error} />
      <Loaded from={useQuery(api.sql(text, MAX_ROWS))}>
        {(result) => (
          <>
            <RowWarnings texts={result.warnings} />
            <ResultTable result={result} />
            <Pager>
              {result.more && "The first "}
              {plural(result.rows.length, "row")}, as of txid <TxidLink txid={result.txid} />{" "}
              <Button
                icon="download"
                title="Run the query again, and download all its rows"
                onClick={() => action.run(() => actions.downloadSQL(text))}
              >
                CSV
              </Button>
            </Pager>
          </>
        )}
      </Loaded>
    </Card>
  );
}

type Cells = Result["rows"][number];

/** The rows of a query. `sort` makes the headers sort them. */
export function ResultTable({ result, sort }: { result: Result; sort?: (column: string) => Column<Cells>["sort"] }) {
  if (result.rows.length === 0) return <Empty icon="search" title="No row matches" />;
  return (
    <Table
      label="Result"
      rows={result.rows}
      columns={(result.columns ?? []).map((column, i) => ({
        ...heading(column, false),
        sort: sort?.(column.name),
        cell: (row: Cells) => <Cell value={row[i]} type={column.type} />,
      }))}
    />
  );
}
