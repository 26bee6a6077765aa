import { useQuery } from "../api/hooks";
import { api } from "../api/routes";
import type { Status } from "../api/schema";
import { integer, plural, sentence } from "../lib/format";
import { Notice } from "../ui/feedback";

const REFRESH_MS = 5000;
const MAX_SHOWN = 3;

/** Names the keys that have a large fraction of an operator's rows. Only the process that runs the batches knows them. */
export function HotKeys({ status }: { status: Status }) {
  return status.role === "standby" ? null : <Findings />;
}

function Findings() {
  const { data: operators = [] } = useQuery(api.operators(), REFRESH_MS);
  const found = operators.flatMap((o) => o.hot_key ?? []).toSorted((a, b) => b.fraction - a.fraction);
  if (found.length === 0) return null;
  // The daemon leaves the key out of a message if the reader may not see it.
  const lines = found.slice(0, MAX_SHOWN).map(({ message }) => sentence(message));
  if (found.length > MAX_SHOWN) lines.push(`And ${integer(found.length - MAX_SHOWN)} more.`);
  return (
    <Notice
      tone="info"
      title={found.length === 1 ? "Hot key" : plural(found.length, "hot key")}
      footnote="One core handles all rows of a key. If that limits throughput, filter the key out or add a column to it."
    >
      {lines.join("\n")}
    </Notice>
  );
}
