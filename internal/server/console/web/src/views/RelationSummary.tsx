import { useQuery } from "../api/hooks";
import { api } from "../api/routes";
import type { Catalog, Relation } from "../api/schema";
import { bytes, NONE, percent, rate } from "../lib/format";
import { href } from "../lib/route";
import { dedented, exampleFor, pathOf } from "../lib/sql";
import { type Usage, usagesOf } from "../lib/usage";
import { Code, CopyButton } from "../ui/Code";
import { Badge, Notice } from "../ui/feedback";
import { about } from "../ui/figure";
import { Card, Facts, Stat, Stats } from "../ui/layout";
import { Table } from "../ui/Table";
import { StageTable } from "./Operators";
import { Result } from "./Result";
import { connectorName, isTimed, rateUnit } from "./relations";

const FIRST_ROWS = 10;
const REFRESH_MS = 2000;

/** A table, a view or a sink: its figures, its SQL, its columns, its first rows and its operators. */
export function RelationSummary({ relation, catalog }: { relation: Relation; catalog: Catalog }) {
  const graph = useQuery(api.graph(), REFRESH_MS).data;
  const usage = graph && usagesOf(graph, catalog).find((u) => u.relation === relation);
  return (
    <>
      {relation.kind !== "view" && <Figures relation={relation} usage={usage} />}
      <div class="split">
        {relation.query && <Definition relation={relation} catalog={catalog} />}
        <Columns relation={relation} />
        {!relation.query && <Definition relation={relation} catalog={catalog} />}
      </div>
      <FirstRows relation={relation} />
      {usage && usage.stages.length > 0 && (
        <Card
          title="Operators"
          note="In the order in which they run, without those of the tables and views that it reads."
        >
          <StageTable stages={usage.stages} owner={relation.name} />
        </Card>
      )}
    </>
  );
}

function Figures({ relation, usage }: { relation: Relation; usage?: Usage }) {
  const known = (n: number | undefined, format: (n: number) => string) => (n === undefined ? NONE : format(n));
  return (
    <Stats>
      {relation.stored && <Stat label="Rows" value={known(usage?.rows, about)} note="estimated" />}
      <Stat label="Rate" value={known(usage?.rate, rate)} note={rateUnit(relation)} />
      <Stat label="Size" value={known(usage?.bytes, bytes)} note="with the states of its operators" />
      <Stat
        label="Share of time"
        value={usage && isTimed(usage) ? percent(usage.share) : NONE}
        note="of the pipeline, last 10 s"
      />
    </Stats>
  );
}

function Columns({ relation }: { relation: Relation }) {
  return (
    <Card title="Columns">
      <Table
        label="Columns"
        rows={relation.columns}
        pageSize={12}
        columns={[
          {
            name: "Name",
            kind: "key",
            cell: (c) => (
              <>
                {c.name} {c.primary_key && <Badge>primary key</Badge>}
              </>
            ),
          },
          { name: "Type", cell: (c) => <code>{c.type}</code> },
        ]}
      />
    </Card>
  );
}

function links(names: string[]) {
  if (names.length === 0) return undefined;
  return names.map((name) => (
    <p key={name}>
      <a href={href(["states", name])}>{name}</a>
    </p>
  ));
}

function Definition({ relation, catalog }: { relation: Relation; catalog: Catalog }) {
  const { name, kind, connector, reads } = relation;
  const query = relation.query && dedented(relation.query);
  const readers = catalog.relations.filter((r) => r.reads.includes(name)).map((r) => r.name);
  return (
    <Card
      title={query ? "SQL" : "Definition"}
      note={`${catalog.file}, line ${relation.line}`}
      actions={query && <CopyButton text={query} title="Copy the query" />}
    >
      {query && <Code text={query} />}
      <Facts
        items={{
          [kind === "sink" ? "Writes to" : "Source"]: connectorName(connector),
          Reads: links(reads),
          "Read by": links(readers),
        }}
      />
    </Card>
  );
}

function FirstRows({ relation }: { relation: Relation }) {
  const { name, kind, columns, stored, unreadable, remedy } = relation;
  if (unreadable) {
    return (
      <Notice tone="info" title="A query cannot read its rows" remedy={remedy}>
        {name} {unreadable}.
      </Notice>
    );
  }
  const text = exampleFor({ path: pathOf(name), kind, columns });
  return (
    <Card
      title="Rows"
      note={stored ? "They refresh automatically." : "Computed when you opened this page."}
      actions={
        <a class="button" href={href(["sql"], { q: text })}>
          Open in SQL
        </a>
      }
    >
      <Result key={text} text={text} limit={FIRST_ROWS} refreshMs={stored ? REFRESH_MS : undefined} />
    </Card>
  );
}
