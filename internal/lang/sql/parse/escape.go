package parse

import "strings"

// EscapeCarriageReturns returns statements that mean the same in a file as sql does for a server. A file's carriage
// returns are read as line feeds, so those in strings and names become escapes. sql is spelled as PostgreSQL prints it.
func EscapeCarriageReturns(sql string) string {
	if !strings.Contains(sql, "\r") {
		return sql
	}
	tokens, err := scan(sql)
	if err != nil { // parsing reports it
		return sql
	}
	var b strings.Builder
	done := 0
	for _, t := range tokens {
		if text := sql[t.start:t.end]; strings.Contains(text, "\r") {
			b.WriteString(sql[done:t.start] + withEscapes(text))
			done = t.end
		}
	}
	return b.String() + sql[done:]
}

// withEscapes respells a string or a quoted name.
func withEscapes(token string) string {
	switch token[0] {
	case '"':
		return "U&" + strings.NewReplacer(`\`, `\\`, "\r", `\000D`, "\n", `\000A`).Replace(token)
	case '\'':
		return "E" + strings.NewReplacer(`\`, `\\`, "\r", `\r`, "\n", `\n`).Replace(token)
	case '$': // the body of a function keeps its lines
		quote := strings.IndexByte(token[1:], '$') + 2
		body := token[quote : len(token)-quote]
		return "E'" + strings.NewReplacer(`\`, `\\`, "\r", `\r`, "'", "''").Replace(body) + "'"
	}
	return strings.ReplaceAll(token, "\r", `\r`) // it has the prefix E
}
