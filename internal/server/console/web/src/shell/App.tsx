import { asToken, credentials, forgetTokens, setToken } from "../api/credentials";
import { useQuery } from "../api/hooks";
import { actions, api } from "../api/routes";
import { SessionContext } from "../api/session";
import { useStore } from "../lib/store";
import { Button, Field, Form } from "../ui/controls";
import { Failure, Notice } from "../ui/feedback";
import { Brand, Shell } from "./Shell";

/** Starts from scratch whenever the user signs in or out. */
export function App() {
  return <Gate key={useStore(credentials).serial} />;
}

function Gate() {
  const { token, refused } = useStore(credentials);
  const { data: session, error, reload } = useQuery(api.session());
  if (!session && !error) return null;
  if (session && session.role !== "none" && !refused) {
    return (
      <SessionContext.Provider value={session}>
        <Shell signOut={() => actions.endSession().finally(forgetTokens)} />
      </SessionContext.Provider>
    );
  }
  return (
    <main class="gate">
      <div class="card">
        <Brand />
        <Failure error={error} retry={reload} />
        {session && (
          <>
            {session.token_file ? (
              <p>
                Enter the token from <code>{session.token_file}</code>, or open the address that{" "}
                <code>tridentd console</code> prints.
              </p>
            ) : (
              <p>
                Enter the token from the daemon's <code>--token-file</code> or <code>--read-token-file</code>.
              </p>
            )}
            {token && <Notice tone="error" title="The daemon does not accept this token." />}
            <Form onSubmit={(values) => setToken(asToken(values("token")[0] ?? ""))}>
              <Field label="Token" name="token" secret required />
              <Button kind="primary">Sign in</Button>
            </Form>
          </>
        )}
      </div>
    </main>
  );
}
