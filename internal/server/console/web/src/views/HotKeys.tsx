import { useState } from "preact/hooks";
import { useQuery } from "../api/hooks";
import { api } from "../api/routes";
import type { Status } from "../api/schema";
import { integer, plural, sentence } from "../lib/format";
import { Button } from "../ui/controls";
import { Notice } from "../ui/feedback";

const REFRESH_MS = 5000;
const MAX_SHOWN = 3;

/** Names the keys that have a large fraction of an operator's rows. Only the process that runs the batches knows them. */
export function HotKeys({ status }: { status: Status }) {
  return status.role === "standby" ? null : <Findings />;
}

function Findings() {
  const { data: operators = [] } = useQuery(api.operators(), REFRESH_MS);
  const [showsAll, setShowsAll] = useState(false);
  const found = operators.flatMap((o) => o.hot_key ?? []).toSorted((a, b) => b.fraction - a.fraction);
  if (found.length === 0) return null;
  // The daemon leaves the key out of a message if the reader may not see it.
  const lines = (showsAll ? found : found.slice(0, MAX_SHOWN)).map(({ message }) => sentence(message));
  const toggle = found.length > MAX_SHOWN && (
    <Button onClick={() => setShowsAll(!showsAll)}>
      {showsAll ? "Show fewer" : `Show all ${integer(found.length)}`}
    </Button>
  );
  return (
    <Notice
      tone="info"
      action={toggle}
      title={found.length === 1 ? "Hot key" : plural(found.length, "hot key")}
      footnote="One core handles all rows of a key. If that limits throughput, filter the key out or add a column to it."
    >
      {lines.join("\n")}
    </Notice>
  );
}
