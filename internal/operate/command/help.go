package command

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/internal/runtime/query"
)

// help words the commands' help for one executable: tridentd, or a Go program.
type help struct {
	program      string   // the name of the executable
	pipelines    []string // the names of its own pipelines
	readsFiles   bool     // it can load pipelines in SQL and YAML
	hasSQL       bool     // it can answer a SELECT
	hasZooKeeper bool     // it can import offsets from Storm's ZooKeeper
}

func (p Program) newHelp() help {
	h := help{program: "tridentd", readsFiles: p.Load != nil, hasSQL: query.HasSQL(), hasZooKeeper: p.ZooKeeper != nil}
	for _, pipeline := range p.Pipelines {
		h.pipelines = append(h.pipelines, pipeline.Name())
	}
	if (p.IsMain || !h.isForFiles()) && len(os.Args) > 0 {
		h.program = strings.TrimSuffix(filepath.Base(os.Args[0]), ".exe")
	}
	return h
}

// isForFiles reports whether all the program's pipelines come from files.
func (h help) isForFiles() bool { return h.readsFiles && len(h.pipelines) == 0 }

// choose returns the wording that suits the program's pipelines.
func (h help) choose(forFiles, forGo string) string {
	if h.isForFiles() {
		return forFiles
	}
	return forGo
}

// usage returns the usage line of a command whose first argument selects the pipeline.
func (h help) usage(command string, arguments ...string) string {
	pipeline := "[PIPELINE]"
	if len(h.pipelines) > 1 {
		pipeline = "PIPELINE"
	}
	words := []string{command, h.choose("FILE", pipeline)}
	return strings.Join(append(words, arguments...), " ")
}

// example returns an indented command line. In place of the file, a Go program names its first pipeline, or nothing if
// it has only one.
func (h help) example(command, file string, arguments ...string) string {
	words := []string{h.program, command}
	switch {
	case h.isForFiles():
		words = append(words, file)
	case len(h.pipelines) > 1:
		words = append(words, h.pipelines[0])
	}
	return "  " + strings.Join(append(words, arguments...), " ")
}

// exampleLines joins the examples that are not empty.
func exampleLines(examples ...string) string {
	examples = slices.DeleteFunc(examples, func(line string) bool { return line == "" })
	return strings.Join(examples, "\n")
}

// onlyIf returns text if it applies, and otherwise "".
func onlyIf(applies bool, text string) string {
	if applies {
		return text
	}
	return ""
}

// hideFlags leaves flags out of the help. The command still accepts them.
func hideFlags(cmd *cobra.Command, names ...string) {
	for _, name := range names {
		cmd.Flags().Lookup(name).Hidden = true
	}
}

// overview returns the text with which the program's help begins.
func (h help) overview() string {
	const files = "It also reads pipelines in SQL and YAML. To select one, pass its file as a command's first argument.\n"
	rest := onlyIf(h.readsFiles, files) + "\n" + batchesHelp
	switch {
	case h.isForFiles():
		return rootHelp
	case len(h.pipelines) == 0:
		return h.program + " has no pipeline of its own. Select one with --server or --data."
	case len(h.pipelines) == 1:
		return h.program + " runs and operates the pipeline " + h.pipelines[0] + ".\n" + rest
	}
	return h.program + " runs and operates these pipelines: " + strings.Join(h.pipelines, ", ") + ".\n" +
		"Pass one of these names as a command's first argument.\n" + rest
}

// firstSteps returns the examples of the program's help.
func (h help) firstSteps() string {
	if h.isForFiles() {
		return exampleLines(
			h.example("demo", "--sql")+"              # see live views and the console",
			h.example("init", "--sql orders.csv")+"   # write orders.sql for your own data",
			h.example("run", "orders.sql")+"          # keep its views up to date",
			h.example("query", "orders.sql")+"        # list what you can read",
			h.example("reload", "orders.sql")+"       # after you have added or changed a view",
		)
	}
	return exampleLines(
		h.example("validate", "")+"   # describe the pipeline",
		h.example("run", "")+"        # process records until Ctrl-C",
		h.example("status", "")+"     # see its progress",
		h.example("query", "")+"      # list what you can read",
		h.example("migrate", "")+"    # after you have changed its states or steps",
	)
}

const batchesHelp = `A pipeline processes records in batches, which commit in the order of their transaction ids (txids). Each batch
stores its results and offsets in one write, so every record counts exactly once.`

const rootHelp = `tridentd is a transactional micro-batch engine in the style of Apache Storm's Trident. Batches commit in the order of
their transaction ids (txids), each with its results and offsets in one write. So every record counts exactly once, and
a replay of the recorded offset ranges gives the same bytes.

Its main use is live SQL views over PostgreSQL, Kafka or files, which it serves to psql, applications and dashboards.
A pipeline is one FILE in SQL or YAML, or a Go program that uses github.com/tridentd/tridentd/engine.`

// commandGroups orders the commands in the help. The others are listed last.
var commandGroups = []struct {
	title    string
	commands []string
}{
	{"Basic Commands:", []string{"demo", "init", "run", "query", "reload"}},
	{"Development Commands:", []string{"validate", "doctor", "test", "migrate"}},
	{"Operating Commands:", []string{"status", "console", "lag", "deadletters", "pause", "resume", "savepoint", "reclaim", "guard", "detach"}},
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
