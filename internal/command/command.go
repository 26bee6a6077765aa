// Package command implements the command line that packages cli and daemon share: flags, prompts and printing. It links
// no connector. Commands reach Kafka, ZooKeeper and databases through the interfaces in a pipeline's plan, and a Program
// supplies the rest.
package command

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/plan"
)

// The exit codes.
const (
	exitDone   = 0
	exitFailed = 1
	exitUsage  = 2
	// A verification found a difference.
	exitDifferent = 3
	exitStop      = 4
)

// Program describes one executable: its pipelines, and the features that need a heavy dependency.
type Program struct {
	Pipelines []*engine.Pipeline
	// Load compiles a pipeline file. If it is nil, commands refuse pipeline files.
	Load func(file string) (*engine.Pipeline, error)
	// ZooKeeper connects to the ensemble of a Storm topology. If it is nil, imports from ZooKeeper are refused.
	ZooKeeper ZooKeeperDialer
	// Demo and Test are the commands of these names. One that is nil is hidden and refused.
	Demo, Test *cobra.Command
}

// errNeedsDaemon is the error for a feature that the Program lacks.
func errNeedsDaemon(feature string) error {
	return Usagef("%s is not available in this program: call daemon.Main (package github.com/tridentd/tridentd/daemon) "+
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
	a := &app{out: stdout, err: stderr, Program: p, loaded: map[string]*engine.Pipeline{}}
	root := a.root()
	root.SetArgs(args)
	root.SetOut(stdout)
	root.SetErr(stderr)
	addCompletion(root)
	err := root.ExecuteContext(ctx)
	if err == nil {
		return exitDone
	}
	fmt.Fprintln(stderr, strings.TrimRight(err.Error(), "\n"))
	if e, ok := errors.AsType[*exitError](err); ok {
		return e.code
	}
	return exitFailed
}

// exitError is an error with the exit code it asks for.
type exitError struct {
	code int
	err  error
}

func (e *exitError) Error() string { return e.err.Error() }
func (e *exitError) Unwrap() error { return e.err }

func Usage(err error) error {
	if err == nil {
		return nil
	}
	return &exitError{exitUsage, err}
}

func Usagef(format string, args ...any) error { return Usage(fmt.Errorf(format, args...)) }

// runError gives the failure of a run its exit code.
func runError(err error) error {
	if err == nil {
		return nil
	}
	if batch.KindOf(err) != batch.Permanent {
		return &exitError{exitFailed, err}
	}
	switch batch.CodeOf(err) {
	case batch.CodeConfiguration, batch.CodeTopicMissing:
		return &exitError{exitUsage, err}
	case batch.CodeStoreInUse, batch.CodeStoreFull, batch.CodeLockHeld, batch.CodeLockLost:
		return &exitError{exitFailed, err}
	}
	return &exitError{exitStop, err}
}

// app is one command line.
type app struct {
	out, err io.Writer
	Program
	// loaded are the pipelines of the files that were read, by name: a file may be a pipe, which can be read once.
	loaded map[string]*engine.Pipeline
}

func (a *app) root() *cobra.Command {
	root := &cobra.Command{
		Use:           "tridentd",
		Short:         "Exactly-once micro-batch pipelines",
		Long:          "tridentd runs pipelines in batches with strictly ordered transaction ids: every record counts exactly once,\nwhatever fails, and every result can be recomputed from the offsets that made it.",
		SilenceUsage:  true,
		SilenceErrors: true,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 0 {
				return Usagef("unknown command %q; tridentd --help lists them", args[0])
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		return Usagef("%w; see %s --help", err, cmd.CommandPath())
	})
	root.AddCommand(
		a.runCommand(), orRefusal(a.Demo, "demo"), a.validateCommand(), orRefusal(a.Test, "test"), a.statusCommand(), a.doctorCommand(), a.versionCommand(),
		a.reads(a.queryCommand()), a.reads(a.ledgerCommand()), a.reads(a.replayCommand()), a.reads(a.diffCommand()), a.reads(a.lagCommand()),
		a.changes(a.migrateCommand()), a.changes(a.abandonCommand()), a.savepointCommand(), a.offsetsCommand(), a.stateCommand(), a.deadLettersCommand(), a.transactionsCommand(),
	)
	return root
}

// addCompletion adds the completion command, which writes to what root writes to by now.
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
			return Usagef("name the shell: %s", strings.Join(shells, ", "))
		}
		c.RunE = func(*cobra.Command, []string) error { return nil } // never reached: no arguments will do
	}
}

// target is the pipeline that a command is about.
type target struct {
	pipeline *engine.Pipeline
	lines    []string      // its plan, for people
	journal  *plan.Journal // nil without one
	root     string        // the directory that holds the data directories of pipelines
	dir      string        // this pipeline's data directory
}

// resolve finds the pipeline named by the first of args, and returns the other arguments.
func (a *app) resolve(args []string, data string) (*target, []string, error) {
	p, beside, rest, err := a.find(args)
	if err != nil {
		return nil, nil, err
	}
	pl, err := p.Plan()
	if err != nil {
		return nil, nil, Usage(err)
	}
	t := &target{pipeline: p, lines: pl.Lines, journal: pl.Journal, root: data}
	if t.root == "" {
		t.root = os.Getenv("TRIDENTD_DATA_DIR")
	}
	if t.root == "" {
		t.root = filepath.Join(beside, "tridentd-data")
	}
	t.dir = filepath.Join(t.root, p.Name())
	return t, rest, nil
}

func (a *app) find(args []string) (p *engine.Pipeline, beside string, rest []string, err error) {
	if len(args) > 0 {
		for _, p := range a.Pipelines {
			if p.Name() == args[0] {
				return p, ".", args[1:], nil
			}
		}
		if p := a.loaded[args[0]]; p != nil {
			return p, filepath.Dir(args[0]), args[1:], nil
		}
		if a.Load == nil && isYAML(args[0]) {
			return nil, "", nil, errNeedsDaemon(args[0] + ": reading pipelines from YAML")
		}
		if a.Load != nil && isFile(args[0]) {
			p, err := a.Load(args[0])
			if err != nil {
				return nil, "", nil, Usage(err)
			}
			a.loaded[args[0]] = p
			return p, filepath.Dir(args[0]), args[1:], nil
		}
	}
	if len(a.Pipelines) == 1 {
		return a.Pipelines[0], ".", args, nil
	}
	if len(args) > 0 && a.Load != nil {
		return nil, "", nil, Usagef("%s: %w", args[0], errors.Join(errNoFile(args[0])))
	}
	if len(a.Pipelines) > 1 {
		var names []string
		for _, p := range a.Pipelines {
			names = append(names, p.Name())
		}
		return nil, "", nil, Usagef("name a pipeline: %s", strings.Join(names, ", "))
	}
	return nil, "", nil, Usagef("name the pipeline's file")
}

func isFile(name string) bool {
	info, err := os.Stat(name)
	return err == nil && !info.IsDir()
}

func errNoFile(name string) error {
	info, err := os.Stat(name)
	switch {
	case err != nil && errors.Is(err, os.ErrNotExist):
		return errors.New("no such file")
	case err != nil:
		return err
	case info.IsDir():
		return errors.New("is a directory, not a pipeline's file")
	}
	return nil
}

// NoArgs makes any positional argument a usage error.
func NoArgs(cmd *cobra.Command, args []string) error { return Usage(cobra.MaximumNArgs(0)(cmd, args)) }

func dataFlag(cmd *cobra.Command, data *string) {
	cmd.Flags().StringVar(data, "data", "", "directory that holds the data directories of pipelines (default: TRIDENTD_DATA_DIR, or tridentd-data beside the file)")
}
