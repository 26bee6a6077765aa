package command

import (
	"slices"

	"github.com/spf13/cobra"
)

const rootHelp = `tridentd keeps the results of SQL queries up to date as their data changes. It follows a PostgreSQL database, Kafka
topics or files, and serves the results to psql, applications and dashboards. Every record counts exactly once, also
after a crash.

A pipeline is one FILE that declares tables and views in SQL. It can also be written in YAML.`

const rootExample = `  tridentd demo --sql              # see live views and the console
  tridentd init --sql orders.csv   # write orders.sql for your own data
  tridentd run orders.sql          # keep its views up to date
  tridentd query orders.sql        # list what you can read
  tridentd reload orders.sql       # after you have added or changed a view`

// commandGroups orders the commands in the help. The others are listed last.
var commandGroups = []struct {
	title    string
	commands []string
}{
	{"Basic Commands:", []string{"demo", "init", "run", "query", "reload"}},
	{"Development Commands:", []string{"validate", "doctor", "test", "migrate"}},
	{"Operating Commands:", []string{"status", "lag", "deadletters", "pause", "resume", "savepoint", "detach"}},
	{"History Commands:", []string{"ledger", "explain", "diff", "replay"}},
	{"Recovery and Import Commands:", []string{"resync", "offsets", "state", "abandon", "repair", "transactions"}},
}

// groupCommands puts the subcommands of root into commandGroups.
func groupCommands(root *cobra.Command) {
	for _, g := range commandGroups {
		root.AddGroup(&cobra.Group{ID: g.title, Title: g.title})
		for _, c := range root.Commands() {
			if slices.Contains(g.commands, c.Name()) {
				c.GroupID = g.title
			}
		}
	}
}
