import { type Params, queryString } from "./query";
import { Store } from "./store";

/** A location in the console. It is kept in the URL's fragment, so it works under any path prefix of a proxy. */
export interface Route {
  path: string[];
  params: URLSearchParams;
}

function current(): Route {
  const [, path = "", query] = /^#\/([^?]*)\??(.*)$/.exec(location.hash) ?? [];
  return { path: path.split("/").filter(Boolean).map(decode), params: new URLSearchParams(query) };
}

function decode(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment;
  }
}

export const route = new Store(current());
addEventListener("hashchange", () => route.set(current()));
// The browser reports no change for a link to the current location.
addEventListener("click", ({ target }) => {
  if (target instanceof Element && target.closest("a")?.href === location.href) route.set(current());
});

export const href = (path: readonly (string | number)[], params: Params = {}): string =>
  `#/${path.map(encodeURIComponent).join("/")}${queryString(params)}`;

/** Goes to a location. `route` changes even if it is the current one, so that the page runs its queries again. */
export function navigate(path: readonly (string | number)[], params: Params = {}): void {
  const before = location.hash;
  location.hash = href(path, params);
  if (location.hash === before) route.set(current());
}
