import { useMemo } from "preact/hooks";
import { useQuery } from "../api/hooks";
import { api } from "../api/routes";
import type { Explanation, StateSchema } from "../api/schema";
import { epochSeconds, integer, plural, precise, preciseTime, sentence } from "../lib/format";
import { href, navigate } from "../lib/route";
import { isNumeric, keyText, valueNumber } from "../lib/value";
import { Chart } from "../ui/Chart";
import { Button, Field, Form, Pager, Select } from "../ui/controls";
import { Cell, Change, heading, Ranges, TxidLink } from "../ui/data";
import { Badge, Empty, Loaded, Notice } from "../ui/feedback";
import { Card, Page, Stat, Stats } from "../ui/layout";
import { Table } from "../ui/Table";
import type { ViewProps } from "./props";
import { isInternal } from "./States";

type RowChange = Explanation["changes"][number];

const MAX_CHANGES = 100;
const MAX_CHARTS = 3;
const tones = { insert: "ok", update: undefined, delete: "error", expire: "warn" } as const;

export function Explain({ route: { params }, catalog }: ViewProps) {
  return (
    <Page
      title="Explain a row"
      note="Which batches changed it, from what to what, and which input they read. Times are in UTC."
    >
      <Loaded from={useQuery(api.states())}>
        {(all) => {
          const wanted = params.get("state");
          const states = all.filter((s) => !isInternal(s, catalog) || s.name === wanted);
          const state = states.find((s) => s.name === wanted) ?? states[0];
          if (!state)
            return (
              <Card>
                <Empty icon="states" title="This pipeline keeps no results in a state" />
              </Card>
            );
          const asked = state.name === wanted && (params.has("id") || params.has("key") || !state.key?.length);
          const props = { states, state, params };
          return asked ? <Answer {...props} /> : <Prompt {...props} />;
        }}
      </Loaded>
    </Page>
  );
}

interface Props {
  states: StateSchema[];
  state: StateSchema;
  params: URLSearchParams;
}

function Question({ states, state, params, texts }: Props & { texts: string[] }) {
  return (
    <Form
      key={state.name}
      onSubmit={(values) => navigate(["explain"], { state: state.name, key: values("key"), from: values("from")[0] })}
    >
      <Select
        label="Rows of"
        value={state.name}
        options={states.map((s) => [s.name, s.name])}
        onChange={(name) => navigate(["explain"], { state: name })}
      />
      {state.key?.map((column, i) => (
        <Field
          key={column.name}
          name="key"
          label={column.name}
          placeholder={column.type === "timestamp" ? "YYYY-MM-DD hh:mm:ss" : column.type}
          initial={texts[i]}
        />
      ))}
      <Field label="Since txid" name="from" placeholder="last 1,000" initial={params.get("from") ?? ""} whole />
      <Button kind="primary">Explain</Button>
    </Form>
  );
}

function Prompt(props: Props) {
  const { name } = props.state;
  return (
    <Card>
      <Question {...props} texts={[]} />
      <Empty icon="explain" title="Enter the key of a row">
        Or <a href={href(["states", name])}>browse {name}</a> and select Explain next to a row.
      </Empty>
    </Card>
  );
}

const keyTexts = ({ key, key_columns, sql_types }: Explanation): string[] =>
  key.map((value, i) => keyText(value, key_columns?.[i]?.type ?? "", sql_types?.[i]));

function Answer(props: Props) {
  const { state, params } = props;
  const texts = params.getAll("key");
  const id = params.get("id") ?? undefined;
  const key = id ? [] : (state.key ?? []).map((_, i) => texts[i] ?? "");
  const from = params.get("from") ?? undefined;
  const before = params.get("before") ?? undefined;
  const answer = useQuery(api.explain(state.name, { id, key, from, before, limit: MAX_CHANGES }));
  const history = useMemo(() => answer.data && <History row={answer.data} params={params} />, [answer.data, params]);
  return (
    <>
      <Card>
        <Question {...props} texts={id ? (answer.data ? keyTexts(answer.data) : []) : texts} />
      </Card>
      <Loaded from={answer} waiting="Tracing the row through the ledger">
        {() => history}
      </Loaded>
    </>
  );
}

function History({ row, params }: { row: Explanation; params: URLSearchParams }) {
  const { current, changes } = row;
  const columns = row.columns ?? [];
  const method = row.method === "changes" ? "from the kept changes" : "recomputed by a replay";
  const hasBatches = row.from_txid <= row.to_txid;
  return (
    <>
      {row.to_txid < row.txid && (
        <Notice
          tone="warn"
          title={`The search timed out at txid ${row.to_txid}`}
          remedy="run tridentd explain with a longer timeout"
        >
          Later batches may have changed the row too.
        </Notice>
      )}
      {current ? (
        <Stats>
          {columns.map(({ name, type }, i) => (
            <Stat
              key={name}
              label={name}
              value={<Cell value={current[i]} type={type} />}
              note={`as of txid ${row.txid}`}
            />
          ))}
        </Stats>
      ) : (
        <Notice tone="info" title={`There is no row with this key at txid ${row.txid}`} />
      )}
      <Trends row={row} />
      {row.begins && <Notice tone="info" title={sentence(row.begins)} />}
      <Card
        title={plural(row.total, "change")}
        note={hasBatches ? `In txids ${row.from_txid} to ${row.to_txid}, ${method}.` : undefined}
      >
        {changes.length === 0 ? (
          <Empty
            icon="explain"
            title={
              hasBatches ? "None of these batches changed the row" : `No batch has committed since txid ${row.to_txid}`
            }
          >
            {row.from_txid > 1 && !row.begins && "Enter an earlier txid to look further back."}
          </Empty>
        ) : (
          <Table
            label="Changes"
            rows={changes}
            pageSize={MAX_CHANGES}
            columns={[
              { name: "Txid", kind: "key", cell: (c) => <TxidLink txid={c.txid} /> },
              { name: "Committed", cell: (c) => preciseTime(c.committed) },
              { name: "Change", cell: (c) => <Badge tone={tones[c.op]}>{c.op}</Badge> },
              ...columns.map((column, i) => ({
                ...heading(column, false, row.sql_types?.[row.key.length + i]),
                cell: (c: RowChange) => <Change before={c.before?.[i]} after={c.after?.[i]} type={column.type} />,
              })),
              { name: "Input", cell: (c) => <Ranges key={c.txid} txid={c.txid} ranges={c.ranges} /> },
            ]}
          />
        )}
        {changes.length < row.total && <ChangesPager row={row} params={params} />}
      </Card>
    </>
  );
}

function ChangesPager({ row, params }: { row: Explanation; params: URLSearchParams }) {
  const { total, older, changes } = row;
  const newer = total - older - changes.length;
  const question = Object.fromEntries([...params.keys()].map((name) => [name, params.getAll(name)]));
  // The default for the first txid moves with each commit, so it is fixed for the other pages.
  const goTo = (before?: number) => () => navigate(["explain"], { ...question, from: row.from_txid, before });
  return (
    <Pager
      names={["Newest", "Older"]}
      previous={newer > 0 ? goTo() : undefined}
      next={older > 0 ? goTo(changes.at(-1)?.txid) : undefined}
    >
      {changes.length > 0 && `${integer(newer + 1)}–${integer(total - older)} of ${integer(total)}`}
    </Pager>
  );
}

/** The first numeric columns over the commit times of the changes. */
function Trends({ row }: { row: Explanation }) {
  // Batches that commit together have the same time. The map keeps the last of them.
  const byTime = new Map(row.changes.toReversed().map((c) => [epochSeconds(c.committed), c.after]));
  const times = [...byTime.keys()].sort((a, b) => a - b);
  const numeric = [...(row.columns ?? []).entries()].filter(([, c]) => isNumeric(c.type)).slice(0, MAX_CHARTS);
  if (times.length < 3 || numeric.length === 0) return null;
  return (
    <div class="columns small">
      {numeric.map(([i, { name }], n) => {
        const values = times.map((time) => valueNumber(byTime.get(time)?.[i] ?? null));
        return (
          <Card key={name} title={name}>
            <Chart
              label={`${name} after each change`}
              times={times}
              series={[{ name, values, color: n + 1 }]}
              format={precise}
              height={120}
              zoomed
              group="explain"
            />
          </Card>
        );
      })}
    </div>
  );
}
