package command

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/tridentd/tridentd/engine"
)

// visibleCommands returns cmd and all commands below it that the help lists.
func visibleCommands(cmd *cobra.Command) []*cobra.Command {
	all := []*cobra.Command{cmd}
	for _, child := range cmd.Commands() {
		if !child.Hidden {
			all = append(all, visibleCommands(child)...)
		}
	}
	return all
}

func helpOf(cmd *cobra.Command) string { return cmd.Long + "\n" + cmd.UsageString() }

// goProgram returns the commands of a Go program named shop, which was built without SQL.
func goProgram(pipelines ...string) *cobra.Command {
	var p Program
	for _, name := range pipelines {
		p.Pipelines = append(p.Pipelines, engine.New(name))
	}
	a := p.newApp(console{})
	a.help.program = "shop"
	a.help.hasSQL = false
	return p.root(a)
}

func TestHelpOfAGoProgramNamesNothingThatItLacks(t *testing.T) {
	lacking := regexp.MustCompile(`\b(init|demo|test|reload|SQL|YAML|SELECT)\b|tridentd | FILE|\.sql|\.yaml|-zk\b`)
	for _, cmd := range visibleCommands(goProgram("orders")) {
		text := helpOf(cmd)
		if found := lacking.FindAllString(text, -1); found != nil {
			t.Errorf("the help of %s names %q:\n%s", cmd.CommandPath(), found, text)
		}
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if f.Hidden && strings.Contains(text, "--"+f.Name) {
				t.Errorf("the help of %s names the hidden flag --%s", cmd.CommandPath(), f.Name)
			}
		})
	}
}

func TestExamplesOfAGoProgramUseItsCommands(t *testing.T) {
	root := goProgram("orders", "refunds")
	for _, cmd := range visibleCommands(root) {
		for line := range strings.Lines(cmd.Example) {
			line, _, _ = strings.Cut(line, " | ")
			words := strings.Fields(line)
			named, args, err := root.Find(words[1:])
			if err != nil || words[0] != "shop" || named.Hidden || named.HasSubCommands() {
				t.Fatalf("%q is not a command of the program", line)
			}
			if named.Use != named.Name() && args[0] != "orders" && args[0] != "--server" {
				t.Errorf("%q selects no pipeline", line)
			}
			if err := named.ParseFlags(args); err != nil {
				t.Errorf("%q: %v", line, err)
			}
		}
	}
}

func TestHelpOfTridentdNamesFiles(t *testing.T) {
	helpHas(t, Program{Load: loadNothing}, rootHelp, "tridentd reload FILE", "tridentd run shop.sql --until caught-up", "--watch")
}

// tridentd itself lacks the pipelines, functions and connectors of such a program.
func TestHelpOfAGoProgramThatReadsFilesNamesThatProgram(t *testing.T) {
	name := strings.TrimSuffix(filepath.Base(os.Args[0]), ".exe")
	t.Run("with a pipeline", func(t *testing.T) {
		p := Program{Load: loadNothing, Pipelines: []*engine.Pipeline{engine.New("orders")}}
		helpHas(t, p, name+" runs and operates the pipeline orders", "also reads pipelines in SQL and YAML",
			name+" run [PIPELINE]", name+" run --until caught-up", name+" reload FILE")
	})
	t.Run("without a pipeline", func(t *testing.T) {
		helpHas(t, Program{Load: loadNothing, IsMain: true}, name+" run orders.sql", name+" run shop.sql --until caught-up")
	})
}

func loadNothing(string) (*engine.Pipeline, error) { return nil, nil }

// helpHas checks that each text occurs in the help of some command.
func helpHas(t *testing.T, p Program, texts ...string) {
	t.Helper()
	var all strings.Builder
	for _, cmd := range visibleCommands(p.root(p.newApp(console{}))) {
		all.WriteString(helpOf(cmd))
	}
	for _, want := range texts {
		if !strings.Contains(all.String(), want) {
			t.Errorf("the help lacks %q", want)
		}
	}
}
