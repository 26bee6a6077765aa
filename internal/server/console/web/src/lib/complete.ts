import { type Readable, spelled } from "./sql";
import { identifier, isCode, nameOf, type Token, tokensOf } from "./tokens";

export interface Suggestion {
  /** What is inserted. */
  text: string;
  /** A column's type, or else what kind of thing it is. */
  note: string;
}

/** Suggestions that replace the text between `from` and the caret, the best first. */
export interface Completion {
  from: number;
  suggestions: Suggestion[];
}

const MAX_SUGGESTIONS = 50;
/** A shorter word is more likely an alias than the start of a keyword or a function. */
const MIN_LETTERS = 2;

const listed = (note: string, list: string): Suggestion[] => list.split(/,\s*/).map((text) => ({ text, note }));

const KEYWORDS = listed(
  "keyword",
  `SELECT, FROM, WHERE, GROUP BY, ORDER BY, HAVING, LIMIT, OFFSET, JOIN, LEFT JOIN, FULL JOIN, CROSS JOIN, ON, USING,
   AND, OR, NOT, NULL, IS NULL, IS NOT NULL, IN, AS, ASC, DESC, DISTINCT, BETWEEN, LIKE, ILIKE, EXISTS, CASE, WHEN,
   THEN, ELSE, END, WITH, UNION ALL, EXCEPT, INTERSECT, FILTER, OVER, PARTITION BY, INTERVAL, TRUE, FALSE, EXPLAIN`,
);

const FUNCTIONS = listed(
  "function",
  `count(, sum(, avg(, min(, max(, round(, abs(, coalesce(, nullif(, greatest(, least(, now(), date_trunc(, extract(,
   to_char(, lower(, upper(, length(, string_agg(, array_agg(, row_number(), rank(), lag(, lead(`,
);

const CLAUSES = ["select", "from", "join", "on", "where", "by", "having", "limit"];

const isName = (token?: Token): boolean => token?.kind === "word" || token?.kind === "quoted";

const is = (token: Token | undefined, ...texts: string[]) => texts.includes(token?.text.toLowerCase() ?? "");

export function complete(text: string, caret: number, tables: Readable[]): Completion {
  const tokens = tokensOf(text);
  const current = tokens.find((token) => token.start < caret && caret <= token.end);
  if (current && ["comment", "string", "number"].includes(current.kind)) return { from: caret, suggestions: [] };

  const word = isName(current) || current?.kind === "keyword" ? current : undefined;
  const from = word?.start ?? caret;
  const typed = nameOf(text.slice(from, caret)).toLowerCase();
  const code = tokens.filter((token) => isCode(token) && token !== word);
  const before = code.filter((token) => token.end <= from);
  const { names, vocabulary } = candidates(before, tablesIn(code, tables), tables);

  const key = (s: Suggestion) => s.text.replaceAll('"', "").toLowerCase();
  const long = typed.length >= MIN_LETTERS;
  const starting = [...names, ...(long ? vocabulary : [])].filter((s) => key(s).startsWith(typed));
  const containing = names.filter((s) => long && key(s).indexOf(typed) > 0);
  const unique = new Map([...starting, ...containing].map((s) => [s.text, s]));
  // A whole word needs no completion.
  const spelledOut = [...unique.values()].some((s) => nameOf(s.text) === nameOf(text.slice(from, caret)));
  return { from, suggestions: spelledOut ? [] : [...unique.values()].slice(0, MAX_SUGGESTIONS) };
}

/** The tables that a query mentions, by their names and their aliases. */
function tablesIn(code: Token[], tables: Readable[]): Map<string, Readable> {
  const found = new Map<string, Readable>();
  for (const [i, token] of code.entries()) {
    if (!isName(token)) continue;
    const name = nameOf(token.text);
    const schema = is(code[i - 1], ".") ? nameOf(code[i - 2]?.text ?? "") : "public";
    const table = tables.find(({ path }) => path.at(-1) === name && (path.at(-2) ?? "public") === schema);
    if (!table) continue;
    const alias = code[is(code[i + 1], "as") ? i + 2 : i + 1];
    if (!found.has(name)) found.set(name, table);
    if (alias && isName(alias)) found.set(nameOf(alias.text), table);
  }
  return found;
}

const columnsOf = (tables: Iterable<Readable>): Suggestion[] =>
  [...tables].flatMap(({ columns }) => columns.map(({ name, type }) => ({ text: identifier(name), note: type })));

/** What can follow some tokens: names of the pipeline, and SQL's own words. */
function candidates(before: Token[], mentioned: Map<string, Readable>, tables: Readable[]) {
  const last = before.at(-1);
  const only = (names: Suggestion[]) => ({ names, vocabulary: [] });
  if (is(last, ".")) {
    const qualifier = nameOf(before.at(-2)?.text ?? "");
    const table = mentioned.get(qualifier);
    if (table) return only(columnsOf([table]));
    const inSchema = tables.filter(({ path }) => (path.at(-2) ?? "public") === qualifier);
    return only(inSchema.map(({ path, kind }) => ({ text: spelled(path.slice(-1)), note: kind })));
  }
  const clause = before.findLast((token) => token.kind === "keyword" && is(token, ...CLAUSES));
  const inFrom = is(clause, "from", "join");
  if (is(last, "from", "join", "table") || (inFrom && is(last, ","))) {
    return only(tables.map(({ path, kind }) => ({ text: spelled(path), note: kind })));
  }
  if (is(last, "as")) return only([]);
  const endsValue = isName(last) || last?.kind === "number" || last?.kind === "string" || is(last, ")");
  const afterStar = is(last, "*") && is(before.at(-2), "select", ".", ",");
  if (!clause || inFrom || endsValue || afterStar) return { names: [], vocabulary: KEYWORDS };
  return {
    names: columnsOf(mentioned.size > 0 ? mentioned.values() : tables),
    vocabulary: [...FUNCTIONS, ...KEYWORDS],
  };
}
