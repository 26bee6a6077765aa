import { useContext } from "preact/hooks";
import type { Status } from "../api/schema";
import { SessionContext } from "../api/session";
import { psqlCommand } from "../lib/sql";
import { CopyButton } from "../ui/Code";

/** Says how to run queries from psql, or how to allow that. */
export function Psql({ status: { postgres, pipeline } }: { status: Status }) {
  const { token_required } = useContext(SessionContext);
  if (!postgres) {
    return (
      <p class="hint">
        To connect with psql, start the daemon with <code>--pg-listen 127.0.0.1:8543</code>.
      </p>
    );
  }
  const command = psqlCommand(postgres.listen, pipeline, location.hostname);
  return (
    <>
      {token_required && <span class="hint">The password is your token.</span>}
      <div class="command">
        <code>{command}</code>
        <CopyButton text={command} title="Copy the command" />
      </div>
    </>
  );
}
