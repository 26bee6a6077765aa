package command

import (
	"slices"

	"github.com/spf13/cobra"
)

const rootHelp = `tridentd is a transactional micro-batch engine in the style of Apache Storm's Trident. Batches commit in the order of
their transaction ids (txids), each with its results and offsets in one write. So every record counts exactly once, and
a replay of the recorded offset ranges gives the same bytes.

Its main use is live SQL views over PostgreSQL, Kafka or files, which it serves to psql, applications and dashboards.
A pipeline is one FILE in SQL or YAML, or a Go program that uses github.com/tridentd/tridentd/engine.`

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
	{"Operating Commands:", []string{"status", "lag", "deadletters", "pause", "resume", "savepoint", "reclaim", "guard", "detach"}},
	{"History Commands:", []string{"ledger", "explain", "diff", "replay"}},
	{"Recovery and Import Commands:", []string{"resync", "offsets", "sinks", "state", "abandon", "keep-output", "repair", "transactions"}},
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
