import type { Status } from "../api/schema";
import { duration, epochSeconds } from "../lib/format";
import { Time } from "../ui/data";
import { Badge } from "../ui/feedback";
import { Card } from "../ui/layout";
import { type Column, Table } from "../ui/Table";

interface Statement {
  pid: number;
  user: string;
  address: string;
  application: string;
  query: string;
}

const client: Column<Statement> = {
  name: "Client",
  kind: "text",
  cell: (s) => (
    <>
      {s.application || s.user}
      <small>
        pid {s.pid}, {s.address}
      </small>
    </>
  ),
};

const statement: Column<Statement> = { name: "Statement", kind: "text", cell: (s) => <code>{s.query}</code> };

/** The sessions of PostgreSQL's clients, with the busy ones first, and their slow queries. */
export function Sessions({ status: { postgres, started, uptime_seconds } }: { status: Status }) {
  if (!postgres) return null;
  const now = epochSeconds(started) + uptime_seconds;
  const sessions = postgres.sessions.toSorted((a, b) => Number(a.state === "idle") - Number(b.state === "idle"));
  return (
    <>
      {sessions.length > 0 && (
        <Card title="PostgreSQL sessions" note={`${sessions.length} of ${postgres.max_sessions}`}>
          <Table
            label="PostgreSQL sessions"
            rows={sessions}
            pageSize={8}
            columns={[
              client,
              { name: "State", cell: (s) => <Badge tone={s.state === "idle" ? undefined : "info"}>{s.state}</Badge> },
              { name: "For", kind: "number", cell: (s) => duration(Math.max(0, now - epochSeconds(s.since))) },
              statement,
            ]}
          />
        </Card>
      )}
      {postgres.slow_queries.length > 0 && (
        <Card title="Slow queries" note="of PostgreSQL clients, newest first">
          <Table
            label="Slow queries"
            rows={postgres.slow_queries}
            pageSize={8}
            columns={[
              client,
              { name: "Ended", cell: (q) => <Time at={q.ended} /> },
              { name: "Took", kind: "number", cell: (q) => duration(q.seconds), rank: (q) => q.seconds },
              { name: "Result", cell: (q) => <Badge tone={q.sqlstate ? "warn" : "ok"}>{q.sqlstate ?? "ok"}</Badge> },
              statement,
            ]}
          />
        </Card>
      )}
    </>
  );
}
