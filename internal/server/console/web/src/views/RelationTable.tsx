import type { Status } from "../api/schema";
import { bytes, duration, rate } from "../lib/format";
import { href } from "../lib/route";
import type { Usage } from "../lib/usage";
import { Badge } from "../ui/feedback";
import { about, figure, shareOfTime } from "../ui/figure";
import { Icon } from "../ui/Icon";
import { Table } from "../ui/Table";
import { hasFailed, isTimed, LOOKS } from "./relations";

function sharedPart(usage: Usage) {
  const { shared } = usage;
  if (!shared) return "";
  return (
    <>
      {bytes(shared.bytes)}
      {isTimed(usage) && ` · ${duration(shared.seconds)}`}
      <small>with {shared.others.join(", ")}</small>
    </>
  );
}

export function RelationTable({ usages, status }: { usages: Usage[]; status: Status }) {
  return (
    <Table<Usage>
      label="Tables and views"
      rows={usages}
      columns={[
        {
          name: "Name",
          kind: "key",
          cell: ({ relation: { name, kind } }) => (
            <span class={`named series-${LOOKS[kind].color}`}>
              <Icon name={LOOKS[kind].icon} />
              <a href={href(["states", name])}>{name}</a>
              {hasFailed(name, status) && <Badge tone="error">failed</Badge>}
            </span>
          ),
        },
        { name: "Kind", kind: "text", cell: (u) => u.relation.kind },
        figure("Rate", "records or changes", rate, (u) => u.rate),
        figure("Rows", "estimated", about, (u) => u.rows),
        figure("Size", "with its operators", bytes, (u) => (u.relation.stored || u.bytes > 0 ? u.bytes : undefined)),
        shareOfTime((u) => (isTimed(u) ? u.share : undefined)),
        figure("Processor time", "in total", duration, (u) => (isTimed(u) ? u.seconds : undefined)),
        { name: "Shared", note: "of its size and time", kind: "text", cell: sharedPart },
      ]}
    />
  );
}
