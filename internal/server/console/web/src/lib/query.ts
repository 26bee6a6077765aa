export type Params = Record<string, string | number | boolean | readonly string[] | undefined>;

/** Encodes parameters with a leading "?". A list repeats its name; undefined, false and "" are left out. */
export function queryString(params: Params): string {
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(params)) {
    if (Array.isArray(value)) for (const item of value) query.append(name, item);
    else if (value !== undefined && value !== false && value !== "") query.set(name, String(value));
  }
  return query.size > 0 ? `?${query}` : "";
}
