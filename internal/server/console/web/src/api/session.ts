import { createContext } from "preact";
import { useContext } from "preact/hooks";
import type { Session } from "./schema";

export const SessionContext = createContext<Session>({ role: "none", token_required: false });

/** Returns why the user cannot change anything, or undefined for an operator. */
export function useReadOnlyReason(): string | undefined {
  const { role, token_required, token_file } = useContext(SessionContext);
  if (role === "operator") return undefined;
  return token_required && !token_file
    ? "Sign in with the operator token to make changes."
    : "To make changes, use the command line or start the daemon with --token-file.";
}
