/** A JSON number with more digits than a JavaScript number holds, such as a large int64. */
export class ExactNumber {
  constructor(readonly text: string) {}
}

/** A value in a row of a state. */
export type Value = null | boolean | number | string | ExactNumber | Value[] | { [field: string]: Value };

/** Parses JSON without rounding any number. */
export function parseExact(text: string): unknown {
  if (!/[\d.]{16}/.test(text)) return JSON.parse(text);
  return JSON.parse(text, (_key, value: unknown, context?: { source?: string }) => {
    const source = context?.source;
    const rounded = typeof value === "number" && source && /^-?[\d.]{16,}$/.test(source) && String(value) !== source;
    return rounded ? new ExactNumber(source) : value;
  });
}

function valueJSON(value: Value): string {
  if (value instanceof ExactNumber) return value.text;
  if (Array.isArray(value)) return `[${value.map(valueJSON).join(",")}]`;
  if (value === null || typeof value !== "object") return JSON.stringify(value);
  const fields = Object.entries(value).map(([name, v]) => `${JSON.stringify(name)}:${valueJSON(v)}`);
  return `{${fields.join(",")}}`;
}

/** The value as JSON, but without the quotes around a string. */
export const valueText = (value: Value): string => (typeof value === "string" ? value : valueJSON(value));

/** Strings that a search would take for a null, a quoted string or a prefix. */
const RESERVED = /^(null|NULL)$|^"|\*$/;
/** Strings that look like nothing, or that have characters which cannot be seen or typed. */
const INVISIBLE = /^$|^\s|\s$|\s\s|\p{Cc}/u;

/** A value of a key column as text that finds it again. It is in the quotes of JSON if it would not without them. */
export function keyText(value: Value, type: string, sqlType?: string): string {
  if (sqlType === "jsonb") return value === null ? "NULL" : valueText(value); // its quotes and its null are JSON's
  if (typeof value !== "string") return valueText(value);
  const isText = sqlType ? /^(text|varchar|citext)(\(\d+\))?$/.test(sqlType) : type === "string" || type === "any";
  return RESERVED.test(value) || (isText && INVISIBLE.test(value)) ? JSON.stringify(value) : value;
}

/** The value as a number to plot, or null if it is not a finite number. */
export function valueNumber(value: Value): number | null {
  const n = value === null || value === "" ? Number.NaN : Number(valueText(value));
  return Number.isFinite(n) ? n : null;
}

/** The exact difference of two integers or decimals, with its sign; undefined for other values. */
export function difference(before: Value, after: Value): string | undefined {
  const [a, b] = [before, after].map((v) => /^(-?\d+)(?:\.(\d+))?$/.exec(valueText(v)));
  if (!a || !b) return undefined;
  const scale = Math.max(a[2]?.length ?? 0, b[2]?.length ?? 0);
  const scaled = ([, whole, fraction = ""]: RegExpExecArray) => BigInt(whole + fraction.padEnd(scale, "0"));
  const delta = scaled(b) - scaled(a);
  const digits = (delta < 0n ? -delta : delta).toString().padStart(scale + 1, "0");
  return (delta < 0n ? "−" : "+") + (scale === 0 ? digits : `${digits.slice(0, -scale)}.${digits.slice(-scale)}`);
}

export const isNumeric = (type: string): boolean => type === "int" || type === "float" || type === "decimal";
