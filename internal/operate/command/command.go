// Package command implements the command line that packages cli and daemon share: flags, prompts and printing. It links
// no connector. Commands reach Kafka, ZooKeeper and databases through the interfaces in a pipeline's plan, and a
// Program supplies the rest.
package command

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/safetext"
	"github.com/tridentd/tridentd/internal/plan"
)

// Program describes one executable: its pipelines, and the features that need a heavy dependency.
type Program struct {
	Pipelines []*engine.Pipeline
	// Load compiles a pipeline file. If it is nil, commands refuse pipeline files.
	Load func(file string) (*engine.Pipeline, error)
	// LoadOffline is Load for the commands that do not connect to the pipeline's servers. It does not need the
	// variables in their addresses and secrets. It may be nil.
	LoadOffline func(file string) (*engine.Pipeline, error)
	// LoadWithoutSinks is like LoadOffline, but needs all variables except those of sinks.
	LoadWithoutSinks func(file string) (*engine.Pipeline, error)
	// ZooKeeper connects to the ensemble of a Storm topology. If it is nil, imports from ZooKeeper are refused.
	ZooKeeper ZooKeeperDialer
	// Init, Demo and Test are the commands of these names. One that is nil is hidden and refused.
	Init, Demo, Test *cobra.Command
	// IsMain is true if the process exists to run the command. Help and advice then use the executable's name, even
	// if the program has no pipelines of its own: tridentd would lack its functions and connectors.
	IsMain bool
}

// errNeedsDaemon is the error for a feature that the Program lacks.
func errNeedsDaemon(feature string) error {
	return cmdline.UsageErrorf("%s is not available in this program: call daemon.Main (package github.com/tridentd/tridentd/daemon) "+
		"in place of cli.Main, or use tridentd", feature)
}

// orRefusal returns cmd, or if that is nil a hidden command that says where to find it.
func orRefusal(cmd *cobra.Command, name string) *cobra.Command {
	if cmd != nil {
		return cmd
	}
	return &cobra.Command{
		Use: name, Hidden: true, DisableFlagParsing: true,
		RunE: func(*cobra.Command, []string) error { return errNeedsDaemon("the command " + name) },
	}
}

// Execute runs one command and returns its exit code.
func (p Program) Execute(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	// Messages quote keys and file names. Results stay exact unless a terminal shows them.
	stderr = safetext.NewWriter(stderr)
	if isTerminal(stdout) {
		stdout = safetext.NewWriter(stdout)
	}
	a := p.newApp(console{out: stdout, err: stderr})
	root := p.root(a)
	root.SetArgs(args)
	root.SetOut(stdout)
	root.SetErr(stderr)
	addCompletion(root)
	cmd, err := root.ExecuteContextC(ctx)
	if err == nil {
		return exitDone
	}
	err = a.speller().Error(suggestFile(err, cmd, args))
	text := maskArguments(errorLine(err), args)
	if logsJSON(cmd) {
		logLastError(stderr, text, err)
	} else {
		fmt.Fprintln(stderr, text)
	}
	return exitCode(err)
}

// app is what the commands of one invocation share.
type app struct {
	console
	*catalog
	dialZooKeeper ZooKeeperDialer
	offlineLoader func(file string) (*engine.Pipeline, error) // Program.LoadOffline
}

// offline lets a command that does not connect to sources and sinks run without their addresses and secrets.
func (a *app) offline(cmd *cobra.Command) *cobra.Command {
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		a.loadOffline = a.offlineLoader
		return run(cmd, args)
	}
	return a.withoutSinks(cmd)
}

// withoutSinks lets a command that does not connect to sinks run without their addresses and secrets.
func (a *app) withoutSinks(cmd *cobra.Command) *cobra.Command {
	return a.withoutSinksIf(func(*plan.Plan) bool { return true }, cmd)
}

// withoutSinksIf is withoutSinks for a command that ignores the sinks of only some pipelines.
func (a *app) withoutSinksIf(ignores func(*plan.Plan) bool, cmd *cobra.Command) *cobra.Command {
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		a.ignoresSinks = ignores
		return run(cmd, args)
	}
	return cmd
}

// followsViews holds for a pipeline that has no sinks until it has read its database.
func followsViews(p *plan.Plan) bool { return p.Following.Views != nil }

// isSingleProcess holds unless a change of the store must first check that a cluster has delivered its output.
func isSingleProcess(p *plan.Plan) bool { return p.Cluster == nil }

func (p Program) newApp(c console) *app {
	cat := &catalog{pipelines: p.Pipelines, load: p.Load, loaded: map[string]*engine.Pipeline{}}
	cat.help = p.newHelp()
	cat.loadWithoutSinks = p.LoadWithoutSinks
	cat.notify = func(text string) { fmt.Fprintln(c.err, text) }
	return &app{console: c, catalog: cat, dialZooKeeper: p.ZooKeeper, offlineLoader: p.LoadOffline}
}

func (p Program) root(a *app) *cobra.Command {
	root := &cobra.Command{
		Use:               a.help.program,
		Short:             a.help.choose("A transactional micro-batch engine with live SQL views", "Run and operate pipelines"),
		Long:              a.help.overview(),
		Example:           a.help.firstSteps(),
		SilenceUsage:      true,
		SilenceErrors:     true,
		PersistentPreRunE: readVariables,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 0 && p.Load != nil && isFile(args[0]) {
				return cmdline.UsageErrorf("unknown command %q; to run this file, use `%s run %s`", args[0], a.help.program, cmdline.Quote(args[0]))
			}
			if len(args) > 0 {
				return cmdline.UsageErrorf("unknown command %q; %s --help lists them", args[0], a.help.program)
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		return cmdline.UsageErrorf("%w; see %s --help", err, cmd.CommandPath())
	})
	root.AddCommand(
		runCommand(a), a.withoutSinksIf(followsViews, validateCommand(a)), versionCommand(a),
		a.offline(a.remote(statusCommand(a))), a.offline(a.remote(reloadCommand(a))),
		a.offline(a.remote(pauseCommand(a))), a.offline(a.remote(resumeCommand(a))),
		a.offline(a.remote(consoleCommand(a))), a.remote(doctorCommand(a), "timeout"),
		orRefusal(p.Init, "init"), orRefusal(p.Demo, "demo"), orRefusal(p.Test, "test"),
		a.offline(a.remote(a.reads(queryCommand(a)), "at-txid", "at-time")), a.offline(a.remote(a.reads(ledgerCommand(a)))),
		a.withoutSinks(a.remote(a.reads(lagCommand(a)))), a.offline(a.remote(a.reads(explainCommand(a)))),
		a.offline(a.reads(replayCommand(a))), a.offline(a.remote(a.reads(diffCommand(a)))),
		a.changes(migrateCommand(a)), a.changes(abandonCommand(a)), a.changes(keepOutputCommand(a)), repairCommand(a),
		a.withoutSinks(a.remote(resyncCommand(a))), a.withoutSinks(detachCommand(a)), a.withoutSinks(a.remote(reclaimCommand(a))),
		savepointCommand(a), offsetsCommand(a), sinksCommand(a), stateCommand(a),
		a.withoutSinks(a.remote(deadLettersCommand(a), "reinject")), transactionsCommand(a), guardCommand(a),
	)
	groupCommands(root)
	return root
}

// addCompletion adds the completion command. Call it after setting root's output, which the command captures.
func addCompletion(root *cobra.Command) {
	root.InitDefaultCompletionCmd()
	for _, c := range root.Commands() {
		if c.Name() != "completion" {
			continue
		}
		var shells []string
		for _, s := range c.Commands() {
			shells = append(shells, s.Name())
			s.Args = NoArgs
		}
		c.Args = func(*cobra.Command, []string) error {
			return cmdline.UsageErrorf("name the shell: %s", strings.Join(shells, ", "))
		}
		c.RunE = func(*cobra.Command, []string) error { return nil } // never reached: Args always fails
	}
}
