/** Shown in place of a value that is not known. */
export const NONE = "–";

const grouped = new Intl.NumberFormat("en-US", { maximumFractionDigits: 0 });
const short = new Intl.NumberFormat("en-US", { notation: "compact", maximumSignificantDigits: 3 });
const longer = new Intl.NumberFormat("en-US", { notation: "compact", maximumSignificantDigits: 5 });
const significant = new Intl.NumberFormat("en-US", { maximumSignificantDigits: 3 });

export const integer = (n: number): string => grouped.format(n);

/** Three significant digits, as in 12.3K. */
export const compact = (n: number): string => short.format(n);

/** Five significant digits, as in 12.345K. */
export const precise = (n: number): string => longer.format(n);

export const rate = (perSecond: number): string => `${compact(perSecond)}/s`;

export const perSecond = (n: number, unit: string): string => `${compact(n)} ${unit}/s`;

export const percent = (fraction: number): string =>
  fraction > 0 && fraction < 0.01 ? "<1%" : `${Math.round(fraction * 100)}%`;

export const plural = (n: number, one: string, many = `${one}s`): string => `${integer(n)} ${n === 1 ? one : many}`;

export function bytes(n: number): string {
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  const power = Math.min(units.length - 1, Math.max(0, Math.floor(Math.log2(n) / 10)));
  const scaled = n / 1024 ** power;
  return `${(scaled >= 100 ? grouped : significant).format(scaled)} ${units[power]}`;
}

export function duration(seconds: number): string {
  if (seconds < 0) return `-${duration(-seconds)}`;
  if (seconds === 0) return "0 s";
  if (seconds < 1e-3) return `${significant.format(seconds * 1e6)} µs`;
  if (seconds < 1) return `${significant.format(seconds * 1e3)} ms`;
  if (seconds < 60) return `${significant.format(seconds)} s`;
  const whole = Math.round(seconds);
  if (whole < 3600) return twoUnits(whole, 60, "min", 1, "s");
  if (whole < 86400) return twoUnits(whole, 3600, "h", 60, "min");
  return twoUnits(whole, 86400, "d", 3600, "h");
}

function twoUnits(seconds: number, large: number, largeName: string, small: number, smallName: string): string {
  const rest = Math.floor((seconds % large) / small);
  return `${integer(Math.floor(seconds / large))} ${largeName}${rest > 0 ? ` ${rest} ${smallName}` : ""}`;
}

/** Seconds since 1970 of an RFC 3339 time. */
export const epochSeconds = (time: string): number => Date.parse(time) / 1000;

// All times are in UTC, like the daemon's logs and the keys of windows.
export const dateTime = (time: string): string => time.slice(0, 19).replace("T", " ");

export const preciseTime = (time: string): string => new Date(time).toISOString().slice(0, 23).replace("T", " ");

export const isoTime = (seconds: number): string => new Date(seconds * 1000).toISOString();

/** Capitalizes a message of the daemon and ends it with a full stop. */
export function sentence(text: string): string {
  const capital = /^(?!tridentd)[a-z]+,? /.test(text) ? text.charAt(0).toUpperCase() + text.slice(1) : text;
  return /[.!?;]$/.test(capital) ? capital : `${capital}.`;
}

export function partitionName(p: { source: string; topic: string; partition: number }): string {
  return `${p.source === p.topic ? p.topic : `${p.source}/${p.topic}`}-${p.partition}`;
}

export const sum = <T>(items: readonly T[], of: (item: T) => number): number => items.reduce((n, i) => n + of(i), 0);

/** Completes a time as the console shows it to RFC 3339. Other text stays as it is, for the daemon to judge. */
export function utcTime(text: string): string {
  const [, day, minute = "00:00", second = ":00"] =
    /^(\d{4}-\d\d-\d\d)(?:[ T](\d\d:\d\d)(:[\d.]+)?)?$/.exec(text) ?? [];
  return day ? `${day}T${minute}${second}Z` : text;
}
