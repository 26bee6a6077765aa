import type { Relation, Status } from "../api/schema";
import { perSecond } from "../lib/format";
import { viewsThatAre } from "../lib/health";
import type { Usage } from "../lib/usage";
import { about } from "../ui/figure";
import type { IconName } from "../ui/Icon";

// This file has what the pages of tables, views and sinks have in common.

/** The icon and the --series-N color of each kind. */
export const LOOKS: Record<Relation["kind"], { icon: IconName; color: number }> = {
  table: { icon: "states", color: 6 },
  view: { icon: "view", color: 8 },
  "materialized view": { icon: "materialized", color: 2 },
  sink: { icon: "sink", color: 4 },
};

const CONNECTORS = new Map([
  ["file", "files"],
  ["kafka", "Kafka"],
  ["mysql", "MySQL"],
  ["postgres", "PostgreSQL"],
  ["redis", "Redis"],
  ["sqlite", "SQLite"],
]);

export const connectorName = (connector = ""): string => CONNECTORS.get(connector) ?? connector;

export const hasFailed = (name: string, status: Status): boolean =>
  [...(status.failed_views ?? []), ...viewsThatAre(status, "failed", "suspended")].some((view) => view.name === name);

/** Whether its share of time is known. It is not on a standby, and a plain view has none. */
export const isTimed = ({ stages }: Usage): boolean => stages.some((stage) => stage.node.stats);

export const rateUnit = ({ kind }: Relation): string => (kind === "materialized view" ? "changes" : "records");

export const rateText = ({ relation, rate }: Usage): string | undefined =>
  rate === undefined ? undefined : perSecond(rate, rateUnit(relation));

export const rowsText = (rows: number): string => `${about(rows)} ${rows === 1 ? "row" : "rows"}`;
