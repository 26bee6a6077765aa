import { useEffect, useState } from "preact/hooks";
import { useAction, useQuery } from "../api/hooks";
import { actions, api } from "../api/routes";
import type { Status, Verification } from "../api/schema";
import { useReadOnlyReason } from "../api/session";
import { bytes, dateTime, duration, epochSeconds, integer, plural, sentence } from "../lib/format";
import { Button, Field, Form, Pager } from "../ui/controls";
import { Time, TxidLink } from "../ui/data";
import { Badge, Empty, Failure, Loaded, Notice } from "../ui/feedback";
import { Card, Page } from "../ui/layout";
import { Table } from "../ui/Table";
import type { ViewProps } from "./props";

export function Recovery({ status }: ViewProps) {
  return (
    <Page title="Recovery" note="Check that the results can be reproduced, and keep copies to restore from.">
      <Verify />
      <Savepoints scheduled={status.savepoints} />
    </Page>
  );
}

function Verify() {
  const [running, setRunning] = useState(false);
  const verification = useQuery(api.verification(), running ? 500 : 5000);
  const action = useAction();
  const state = verification.data?.state;
  useEffect(() => setRunning(state === "running"), [state]);
  const run = (work: () => Promise<void>) => () => action.run(() => work().then(verification.reload));
  return (
    <Card
      title="Verify"
      note="Replays the ledger from the sources and compares every digest. It changes nothing."
      actions={
        running ? (
          <Button disabled={action.busy} onClick={run(actions.cancelVerification)}>
            Cancel
          </Button>
        ) : (
          <Button kind="primary" icon="recovery" disabled={action.busy} onClick={run(actions.verify)}>
            Verify
          </Button>
        )
      }
    >
      <Failure error={action.error} />
      <Loaded from={verification}>{(v) => <Outcome v={v} />}</Loaded>
    </Card>
  );
}

function Outcome({ v }: { v: Verification }) {
  const work = `${plural(v.batches, "batch", "batches")} with ${plural(v.records, "record")}`;
  const took =
    v.started && v.ended
      ? ` in ${duration(epochSeconds(v.ended) - epochSeconds(v.started))}, at ${dateTime(v.ended)} UTC`
      : "";
  switch (v.state) {
    case "idle":
      return (
        <p class="card-body hint">No verification has run since the process started. It shares the pipeline's cores.</p>
      );
    case "running":
      return (
        <div class="card-body">
          <progress aria-label="Verification" max={Math.max(1, v.total_batches)} value={v.batches} />
          <p class="hint">
            {v.total_batches > 0
              ? `Replayed ${work}, of ${integer(v.total_batches)} batches.`
              : "Preparing the replay…"}
          </p>
        </div>
      );
    case "passed":
      if (v.batches === 0) {
        return (
          <Notice tone="warn" title="Nothing was verified">
            {["There was no batch to replay.", ...(v.notes ?? []).map(sentence)].join("\n")}
          </Notice>
        );
      }
      return (
        <Notice tone="ok" title="The replay gave the same results">
          {[`Replayed ${work}${took}.`, ...(v.notes ?? []).map(sentence)].join("\n")}
        </Notice>
      );
    case "different":
      return (
        <Notice tone="error" title="The replay gave a different result">
          <code class="payload">{v.difference}</code>
        </Notice>
      );
    case "failed":
      return (
        <Notice tone="error" title="The replay could not finish" remedy={v.error?.remedy}>
          {v.error && sentence(v.error.message)}
        </Notice>
      );
    case "canceled":
      return (
        <Notice tone="info" title="The verification was canceled">
          Replayed {work}.
        </Notice>
      );
  }
}

function Savepoints({ scheduled }: { scheduled: Status["savepoints"] }) {
  const list = useQuery(api.savepoints(), 60_000);
  const readOnly = useReadOnlyReason();
  const creation = useAction();
  return (
    <Card title="Savepoints" note={readOnly && `Read-only. ${readOnly}`}>
      {!readOnly && (
        <Form onSubmit={(values) => creation.run(() => actions.createSavepoint(values("name")[0]).then(list.reload))}>
          <Field label="Name" name="name" placeholder="txid-N" />
          <Button icon="plus" disabled={creation.busy}>
            {creation.busy ? "Creating…" : "Create savepoint"}
          </Button>
        </Form>
      )}
      <Failure error={creation.error} />
      {scheduled?.error && (
        <Notice tone="warn" title="The scheduled savepoint failed" remedy={scheduled.error.remedy}>
          {sentence(scheduled.error.message)}
        </Notice>
      )}
      <Loaded from={list}>
        {({ location, savepoints, error }) => (
          <>
            {error && (
              <Notice tone="warn" title="The list is incomplete" remedy={error.remedy}>
                {sentence(error.message)}
              </Notice>
            )}
            {savepoints.length === 0 ? (
              <Empty title="There are no savepoints">
                A savepoint is a copy of the states and offsets at one txid. Set <code>savepoints</code> in the pipeline
                to create them on a schedule.
              </Empty>
            ) : (
              <Table
                label="Savepoints"
                rows={savepoints}
                pageSize={25}
                columns={[
                  { name: "Name", kind: "key", cell: (s) => s.name },
                  { name: "Created (UTC)", cell: (s) => <Time at={s.created} /> },
                  { name: "Reason", cell: (s) => <Badge>{s.reason}</Badge> },
                  { name: "Txid", kind: "number", cell: (s) => <TxidLink txid={s.txid} /> },
                  { name: "Size", kind: "number", cell: (s) => bytes(s.bytes) },
                ]}
              />
            )}
            <Pager>
              Location: <code>{location}</code>
            </Pager>
          </>
        )}
      </Loaded>
    </Card>
  );
}
