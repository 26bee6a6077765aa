import type { Cluster as ClusterStatus } from "../api/schema";
import { bytes, plural } from "../lib/format";
import { TxidLink } from "../ui/data";
import { Badge, Meter } from "../ui/feedback";
import { Card } from "../ui/layout";
import { Table } from "../ui/Table";

type Slot = ClusterStatus["slots"][number];

const PAGE_SIZE = 12;
const tones = { unassigned: "error", restoring: "warn", ready: "ok" } as const;

function Phase({ slot: { phase, restored_bytes: read, total_bytes: total } }: { slot: Slot }) {
  return (
    <>
      <Badge tone={tones[phase]}>{phase}</Badge>
      {phase === "restoring" && (
        <small>
          {total > 0 && <Meter fraction={read / total} />} {bytes(read)}
          {total > 0 && ` of about ${bytes(total)}`}
        </small>
      )}
    </>
  );
}

/** The workers of a cluster and its slots. Slots that hold batches up come first. */
export function Cluster({ cluster: { worker, master, workers, slots } }: { cluster: ClusterStatus }) {
  const slotsOf = (name: string) => slots.filter((s) => s.worker === name).map((s) => s.slot);
  const sorted = slots.toSorted((a, b) => Number(a.phase === "ready") - Number(b.phase === "ready"));
  return (
    <div class="columns">
      <Card title="Workers" note={plural(workers.length, "worker")}>
        <Table
          label="Workers"
          rows={workers}
          pageSize={PAGE_SIZE}
          columns={[
            {
              name: "Name",
              kind: "key",
              cell: (name) => (
                <>
                  {name} {name === master && <Badge tone="info">master</Badge>}{" "}
                  {name === worker && <Badge>this one</Badge>}
                </>
              ),
            },
            { name: "Slots", kind: "text", cell: (name) => slotsOf(name).join(", ") || "none" },
          ]}
        />
      </Card>
      <Card title="Slots" note={`${slots.filter((s) => s.phase === "ready").length} of ${slots.length} ready`}>
        <Table
          label="Slots"
          rows={sorted}
          pageSize={PAGE_SIZE}
          columns={[
            { name: "Slot", kind: "key", cell: (s) => s.slot },
            { name: "Worker", cell: (s) => s.worker ?? "unknown" },
            { name: "Phase", cell: (s) => <Phase slot={s} /> },
            { name: "Applied txid", kind: "number", cell: (s) => <TxidLink txid={s.applied_txid} /> },
          ]}
        />
      </Card>
    </div>
  );
}
