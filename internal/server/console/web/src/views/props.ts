import type { Catalog, Relation, StateSchema, Status } from "../api/schema";
import type { Route } from "../lib/route";

/** What the view of a section receives. */
export interface ViewProps {
  /** Its path starts after the section's name. */
  route: Route;
  status: Status;
  catalog: Catalog;
}

/** What a tab of one state receives. */
export interface StateProps {
  state: StateSchema;
  /** It is a stream, whose rows are computed when they are read. */
  computed: boolean;
  /** The table or view in SQL whose rows it holds. */
  declared?: Relation;
  params: URLSearchParams;
  /** The last committed txid. */
  txid: number;
}
