import type { Status } from "../api/schema";

/** Whether the process waits for the lock. A worker of a cluster has the same role, but runs batches. */
export const standsBy = ({ role, cluster }: Status): boolean => role === "standby" && !cluster;

/** Whether it is a standby that has opened no store, as one without a journal. Its txid and its rates are unknown. */
export const hasNoData = (status: Status): boolean => standsBy(status) && status.epoch === 0;
