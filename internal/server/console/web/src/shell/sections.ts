import type { ComponentType } from "preact";
import type { Catalog } from "../api/schema";
import type { IconName } from "../ui/Icon";
import { Explain } from "../views/Explain";
import { Ledger } from "../views/Ledger";
import { Offsets } from "../views/Offsets";
import { Overview } from "../views/Overview";
import { Pipeline } from "../views/Pipeline";
import type { ViewProps } from "../views/props";
import { Recovery } from "../views/Recovery";
import { Rejected } from "../views/Rejected";
import { SQL } from "../views/SQL";
import { States } from "../views/States";

interface Section {
  /** The first part of the route. It also names the icon. */
  id: IconName;
  name: string;
  /** The name for a pipeline in SQL, if that differs. */
  nameInSQL?: string;
  View: ComponentType<ViewProps>;
}

/** The sections in the order of the navigation. */
export const sections: Section[] = [
  { id: "overview", name: "Overview", View: Overview },
  { id: "pipeline", name: "Pipeline", View: Pipeline },
  { id: "states", name: "States", nameInSQL: "Tables and views", View: States },
  { id: "sql", name: "SQL", View: SQL },
  { id: "offsets", name: "Offsets", View: Offsets },
  { id: "ledger", name: "Ledger", View: Ledger },
  { id: "explain", name: "Explain", View: Explain },
  { id: "rejected", name: "Rejected", View: Rejected },
  { id: "recovery", name: "Recovery", View: Recovery },
];

export const nameOf = ({ name, nameInSQL = name }: Section, catalog: Catalog): string =>
  catalog.file ? nameInSQL : name;
