/** A piece of SQL. The tokens of a text cover all of it, whether or not it is valid. */
export interface Token {
  kind: "space" | "comment" | "string" | "quoted" | "number" | "keyword" | "word" | "symbol";
  text: string;
  start: number;
  end: number;
}

const words = (list: string) => list.trim().split(/\s+/);

/** The words that PostgreSQL takes for a name only if they are in quotes. */
const RESERVED = new Set(
  words(`
    all analyse analyze and any array as asc asymmetric authorization binary both case cast check collate collation
    column concurrently constraint create cross current_catalog current_date current_role current_schema current_time
    current_timestamp current_user default deferrable desc distinct do else end except false fetch for foreign freeze
    from full grant group having ilike in initially inner intersect into is isnull join lateral leading left like limit
    localtime localtimestamp natural not notnull null offset on only or order outer overlaps placing primary references
    returning right select session_user similar some symmetric system_user table tablesample then to trailing true union
    unique user using variadic verbose when where window with`),
);

const KEYWORDS = new Set([
  ...RESERVED,
  ...words("between by exists explain filter interval nulls over partition values within"),
]);

// A comment, a string or a quoted name that is not closed yet extends as far as it can.
const PATTERNS: [Token["kind"], RegExp][] = [
  ["space", /\s+/y],
  ["comment", /--.*|\/\*[\s\S]*?(?:\*\/|$)/y],
  ["string", /[eE]'(?:[^'\\]|\\[\s\S]|'')*'?|'(?:[^']|'')*'?|(\$(?:[a-zA-Z_]\w*)?\$)[\s\S]*?(?:\1|$)/y],
  ["quoted", /"(?:[^"]|"")*"?/y],
  ["number", /(?:\d+\.?\d*|\.\d+)(?:[eE][+-]?\d+)?/y],
  ["word", /[a-zA-Z_\P{ASCII}][\w$\P{ASCII}]*/uy],
];

function tokenAt(text: string, start: number): Token {
  for (const [kind, pattern] of PATTERNS) {
    pattern.lastIndex = start;
    const found = pattern.exec(text)?.[0];
    if (!found) continue;
    const isKeyword = kind === "word" && text[start - 1] !== "." && KEYWORDS.has(found.toLowerCase());
    return { kind: isKeyword ? "keyword" : kind, text: found, start, end: start + found.length };
  }
  return { kind: "symbol", text: text.charAt(start), start, end: start + 1 };
}

export function tokensOf(text: string): Token[] {
  const all: Token[] = [];
  for (let start = 0; start < text.length; start = all.at(-1)?.end ?? 0) all.push(tokenAt(text, start));
  return all;
}

/** Whether a token is neither white space nor a comment. */
export const isCode = ({ kind }: Token): boolean => kind !== "space" && kind !== "comment";

/** The name that a word or a quoted name stands for. */
export const nameOf = (text: string): string =>
  text.startsWith('"') ? text.replace(/^"|"$/g, "").replaceAll('""', '"') : text.toLowerCase();

/** A name as a query must spell it. */
export const identifier = (name: string): string =>
  /^[a-z_][a-z0-9_]*$/.test(name) && !RESERVED.has(name) ? name : `"${name.replaceAll('"', '""')}"`;
