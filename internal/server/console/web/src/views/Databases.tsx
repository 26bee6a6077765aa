import type { Database } from "../api/schema";
import { bytes, duration, NONE, sentence } from "../lib/format";
import { Meter } from "../ui/feedback";
import { Card } from "../ui/layout";
import { Table } from "../ui/Table";

/** Shows the databases whose tables the pipeline replicates, if there are any. */
export function Databases({ databases = [] }: { databases?: Database[] }) {
  if (databases.length === 0) return null;
  const known = (n: number, format: (n: number) => string): string => (n < 0 ? NONE : format(n));
  return (
    <Card title="Databases" note="The server keeps its log until the pipeline has confirmed it.">
      <Table
        label="Databases"
        rows={databases}
        columns={[
          { name: "Database", kind: "key", cell: (d) => d.name },
          { name: "Slot", kind: "text", cell: (d) => d.slot ?? NONE },
          databases.some((d) => d.loading) && { name: "Load", kind: "text", cell: (d) => <Load database={d} /> },
          { name: "Lag", kind: "number", cell: (d) => known(d.lag_seconds, duration) },
          { name: "Log to read", kind: "number", cell: (d) => known(d.lag_bytes, bytes) },
          { name: "Log retained", kind: "number", cell: (d) => known(d.retained_bytes, bytes) },
        ]}
      />
    </Card>
  );
}

function Load({ database: { loading, copied_rows = 0, expected_rows = 0 } }: { database: Database }) {
  return (
    <>
      {loading ? sentence(loading) : NONE}
      {expected_rows > 0 && <Meter fraction={Math.min(1, copied_rows / expected_rows)} />}
    </>
  );
}
