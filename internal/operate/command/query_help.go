package command

import "strings"

func queryUsage(h help) string {
	forms := []string{h.usage("query", "[NAME [KEY...]]")}
	if h.hasSQL {
		forms = append(forms, h.usage("query", "--sql SELECT"))
	}
	forms = append(forms, h.usage("query", "--call NAME [ARGUMENT...]"))
	return strings.Join(forms, " | ")
}

func queryHelp(h help) string {
	if h.isForFiles() {
		return "query prints the rows of a view or a table in key order, all as of one committed txid: from the running daemon if\n" +
			"there is one, otherwise from the data directory. Without NAME it lists what can be read. Each KEY is the value of\n" +
			"one key column, in order; rows whose key begins with them are printed. With --data DIR the file may be omitted.\n\n" +
			"With --sql it prints the result of one SELECT.\n\n" +
			"In a pipeline in YAML or Go, NAME is a state or an updating stream, and --call prints the answer to a query that\n" +
			"the pipeline declares. Each ARGUMENT is NAME=VALUE, or the value of the first argument that has none yet."
	}
	return "query prints the rows of a state or an updating stream in key order, all as of one committed txid: from the running\n" +
		"pipeline if there is one, otherwise from the data directory. Without NAME it lists what can be read. Each KEY is the\n" +
		"value of one key column, in order; rows whose key begins with them are printed.\n\n" +
		onlyIf(h.hasSQL, "With --sql it prints the result of one SELECT.\n\n") +
		"--call prints the answer to a query that the pipeline declares. Each ARGUMENT is NAME=VALUE, or the value of the\n" +
		"first argument that has none yet."
}

func queryExamples(h help) string {
	return exampleLines(
		h.example("query", "shop.sql"),
		h.example("query", "shop.sql", "revenue"),
		onlyIf(h.hasSQL, h.example("query", "shop.sql", "--sql 'SELECT * FROM revenue ORDER BY total DESC LIMIT 10'")),
		h.example("query", "flights.yaml", "daily 2013-01-01T00:00:00Z EWR --format json"),
		onlyIf(h.isForFiles(), h.example("query", "--data tridentd-data", "by_carrier UA")),
		h.example("query", "reach.yaml", "--call reach page=/a --at-least 1234"),
	)
}
