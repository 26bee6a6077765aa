import { Store } from "../lib/store";

/** Each tab has its own token, until it is closed. */
const TOKEN_KEY = "tridentd.token";
/**
 * Counts the sign-outs. All tabs share the count in localStorage, and each keeps the count that it has seen next to its
 * token. So a tab that the browser had frozen or unloaded also notices a sign-out.
 */
const SIGN_OUTS_KEY = `tridentd.signOuts ${location.pathname}`;

/** The bearer token. `refused` is set when the daemon wants another one. `serial` changes with each sign-in and sign-out. */
export const credentials = new Store({ token: sessionStorage.getItem(TOKEN_KEY) ?? "", refused: false, serial: 0 });

const signOuts = () => localStorage.getItem(SIGN_OUTS_KEY) ?? "0";

export function setToken(token: string): void {
  if (token) sessionStorage.setItem(TOKEN_KEY, token);
  else sessionStorage.removeItem(TOKEN_KEY);
  sessionStorage.setItem(SIGN_OUTS_KEY, signOuts());
  credentials.set({ token, refused: false, serial: credentials.value.serial + 1 });
}

/** Removes the token from every tab of this console. */
export function forgetTokens(): void {
  localStorage.setItem(SIGN_OUTS_KEY, `${Number(signOuts()) + 1}`);
  setToken("");
}

/** Removes this tab's token whenever the user has signed out in another tab. */
export function followSignOuts(): void {
  function check() {
    if (sessionStorage.getItem(SIGN_OUTS_KEY) !== signOuts()) setToken("");
  }
  check();
  addEventListener("storage", check);
  addEventListener("pageshow", check);
}

/** Signs in with the token of an address that `tridentd console` has printed, and removes it from the address bar. */
export function followTokenLinks(): void {
  function check() {
    const token = new URLSearchParams(location.hash.slice(1)).get("token");
    if (!token || !location.hash.startsWith("#token=")) return;
    history.replaceState(null, "", "#/");
    setToken(asToken(token));
  }
  check();
  addEventListener("hashchange", check);
}

/** A header cannot hold other characters, and no token has them. */
export const asToken = (text: string): string => text.trim().replace(/[^ -~]/g, "?");
