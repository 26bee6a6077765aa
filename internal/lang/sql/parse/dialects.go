package parse

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/pgerror"
)

const (
	windowHint = "write FROM t, tumble(at, interval '1 minute') w, or hop in the same way"
	sourceHint = "write CREATE TABLE name (columns) WITH (connector = '…')"
	sinkHint   = "write CREATE TABLE name WITH (connector = '…') AS SELECT …"
	asOfHint   = "write JOIN LATERAL (SELECT … WHERE since <= at ORDER BY since DESC LIMIT 1) ON true; " +
		"for a stream and a table with a history, JOIN … FOR SYSTEM_TIME AS OF at keeps a bounded state"
	topHint   = "write ORDER BY … LIMIT n at the end of the query"
	arrayHint = "write an array type as text[], and use jsonb for maps and records"
)

// habits are sequences of tokens from other dialects, with what to write here.
var habits = []struct{ words, hint string }{
	{"watermark for", "declare event time in the options: WITH (event_time = 'at', lateness = '5s')"},
	{"table ( tumble", windowHint},
	{"table ( hop", windowHint},
	{"tumble ( table", windowHint},
	{"hop ( table", windowHint},
	{"window tumbling", windowHint},
	{"window hopping", windowHint},
	{"table ( session", "write session_start(at, gap) OVER (PARTITION BY …)"},
	{"create source", sourceHint},
	{"create stream", sourceHint},
	{"create connection", "write SET connections.kafka.brokers = '…'"},
	{"create sink", sinkHint},
	{"create or replace materialized", "leave out OR REPLACE: the file is the whole definition"},
	{"emit changes", "leave out EMIT: a materialized view is always kept up to date"},
	{"emit final", "leave out EMIT, and write WITH (emit = 'final') before AS"},
	{"emit on", "leave out EMIT, and write WITH (emit = 'final') before AS"},
	{"for system_time", SystemTimeHint},
	{"qualify", "compute the window function in a subquery, and filter with WHERE outside it"},
	{"group by all", "list the columns, or their positions as in GROUP BY 1, 2"},
	{"select top", topHint},
	{"* except (", "list the columns"},
	{"* exclude", "list the columns"},
	{"lateral view", "write FROM t, unnest(list) AS u(x)"},
	{"cross apply", "write CROSS JOIN LATERAL"},
	{"outer apply", "write LEFT JOIN LATERAL (…) ON true"},
	{"match_recognize", "use lag and lead OVER a partition"},
	{"metadata from", "read a record's metadata through the options of the table"},
	{"array <", arrayHint},
	{"map <", arrayHint},
	{"struct <", arrayHint},
	{"try_cast (", "write CAST, inside a CASE that tests the value first"},
	{"`", `quote names with double quotes, as in "order"`},
	{"$ {", "put the variable inside a string: '${NAME}'"},
}

// explain adds a hint to a syntax error if the statement has a habit of another dialect. It prefers the nearest one.
func (s statement) explain(e *Error) *Error {
	nearest := len(s.text)
	for _, h := range habits {
		words := strings.Fields(h.words)
		for i, t := range s.tokens {
			if distance := max(t.start-e.Offset, e.Offset-t.start); distance < nearest && s.hasAt(i, words) {
				nearest, e.Hint = distance, h.hint
			}
		}
	}
	at := slices.IndexFunc(s.tokens, func(t token) bool { return t.start == e.Offset })
	switch {
	case e.Hint == "" && s.lacksColumns():
		e.Hint = sourceHint + ", or have `tridentd init --sql` write it; a sink ends with AS SELECT …"
	case e.Hint != "" || at < 1:
	case strings.HasPrefix(s.tokens[at].word, "'") && s.hasAt(at+1, []string{"="}):
		e.Hint = "write the name of an option without quotes, as in connector = 'kafka'"
	case s.tokens[at-1].word == ",":
		e.Hint = "remove the comma before it, or put double quotes around a name that is a keyword"
	case s.tokens[at-1].word == "." && s.tokens[0].word == "set":
		e.Hint = `put double quotes around a part of the name that is a keyword, as in savepoints."to"`
	case s.tokens[at-1].word == "interval":
		e.Hint = "put the amount in quotes, as in interval '5 minutes'"
	case s.tokens[at].word == "create" || s.tokens[at].word == "insert":
		e.Hint = "end the previous statement with a semicolon"
	}
	return e
}

// lacksColumns reports whether the statement is a CREATE TABLE with options, but with neither columns nor a query.
func (s statement) lacksColumns() bool {
	open := slices.IndexFunc(s.tokens, func(t token) bool { return t.word == "(" })
	hasQuery := slices.ContainsFunc(s.tokens, func(t token) bool { return t.word == "as" })
	return s.hasAt(0, []string{"create", "table"}) && open > 0 && s.tokens[open-1].word == "with" && !hasQuery
}

func (s statement) hasAt(i int, words []string) bool {
	return len(s.tokens)-i >= len(words) &&
		slices.EqualFunc(s.tokens[i:i+len(words)], words, func(t token, w string) bool { return t.word == w })
}

var foreignJoins = map[string]string{
	"asof":       asOfHint,
	"semi":       "write WHERE EXISTS (…)",
	"anti":       "write WHERE NOT EXISTS (…)",
	"positional": "join on row_number()",
}

// foreignJoin refuses a kind of join that PostgreSQL lacks. Its grammar would take the word for a table's alias, and
// the query would run as an inner join.
func (s statement) foreignJoin() *Error {
	for i := 1; i+1 < len(s.tokens); i++ {
		t := s.tokens[i]
		hint := foreignJoins[t.word]
		if hint != "" && slices.Contains([]string{"join", "left", "inner"}, s.tokens[i+1].word) &&
			!slices.Contains([]string{"as", "from", "join", ",", ".", "(", "=", "on", "and", "or"}, s.tokens[i-1].word) {
			return &Error{
				Code: pgerror.SyntaxError, Offset: t.start,
				Msg: "there is no " + strings.ToUpper(t.word) + " JOIN", Hint: hint,
			}
		}
	}
	return nil
}
