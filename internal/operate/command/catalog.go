package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/server"
)

// catalog finds the pipeline and the data directory that a command's arguments name.
type catalog struct {
	help      help
	pipelines []*engine.Pipeline
	load      func(file string) (*engine.Pipeline, error) // nil if the program cannot read pipeline files
	loaded    map[string]*engine.Pipeline                 // by file name: a pipe can be read only once
	notify    func(text string)                           // for the targets
	client    *server.Client                              // of the daemon that --server names; nil without it

	// accessed is the target that journaled has prepared for the command; nil before that.
	accessed *datadir.Target
	// caller has the arguments that selected the pipeline, once it is resolved.
	caller    phrase.Caller
	outline   *plan.Outline   // of that pipeline
	language  phrase.Language // of that pipeline
	tables    databaseTables  // of that pipeline
	internals bool            // the value of --internals

	// loadOffline is Program.LoadOffline for a command that may not connect to the pipeline's servers, and otherwise
	// nil.
	loadOffline func(file string) (*engine.Pipeline, error)
	// loadWithoutSinks is Program.LoadWithoutSinks. It is used if ignoresSinks is set, and holds for its result.
	loadWithoutSinks func(file string) (*engine.Pipeline, error)
	ignoresSinks     func(*plan.Plan) bool
	// unset is the error of load if the file could only be loaded offline. A command that has to connect returns it.
	unset error
}

// internalsFlag declares --internals.
func (c *catalog) internalsFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&c.internals, "internals", false, "show the engine's operators and states by their own names")
}

// words returns the outline in whose words the command speaks. It is nil unless the pipeline is in SQL, and with
// --internals.
func (c *catalog) words() *plan.Outline {
	if c.internals {
		return nil
	}
	return c.outline
}

// speller returns the speller for the command's messages.
func (c *catalog) speller() phrase.Speller {
	return phrase.Speller{Language: c.language, Labels: c.words(), Caller: c.caller}
}

// resolve returns the pipeline that args begin with, and the remaining arguments. data is the value of --data.
func (c *catalog) resolve(args []string, data string) (*datadir.Target, []string, error) {
	p, beside, rest, err := c.find(args)
	if err != nil {
		return nil, nil, err
	}
	t, err := datadir.NewTarget(p, dataRoot(data, beside))
	if err != nil {
		return nil, nil, err
	}
	if c.accessed != nil && c.accessed.Pipeline == p && c.accessed.Dir == t.Dir {
		t = c.accessed
	}
	t.Notify = c.notify
	c.caller = phrase.Caller{Pipeline: p.Name(), Data: data, Executable: c.help.program}
	c.tables = t.Plan.DatabaseTables()
	c.outline, c.language = t.Plan.Outline, t.Plan.Speller().Language
	if len(rest) < len(args) {
		c.caller.Pipeline = args[0]
	}
	t.Plan.Caller = c.caller
	return t, rest, nil
}

// dataRoot returns the parent of the data directories, for the value of --data and the directory of a pipeline's file.
func dataRoot(data, beside string) string {
	return cmp.Or(data, os.Getenv("TRIDENTD_DATA_DIR"), filepath.Join(beside, "tridentd-data"))
}

// target is like resolve for a command that takes no further arguments.
func (c *catalog) target(args []string, data string) (*datadir.Target, error) {
	t, rest, err := c.resolve(args, data)
	noteOnlyFile(err)
	if err == nil && len(rest) > 0 {
		return nil, cmdline.UsageErrorf("unexpected argument %q", rest[0])
	}
	return t, err
}

// head is like target, and also reads the committed positions.
func (c *catalog) head(ctx context.Context, args []string, data string) (*datadir.Target, *datadir.Head, error) {
	t, err := c.target(args, data)
	if err != nil {
		return nil, nil, err
	}
	head, err := datadir.ReadHead(ctx, t)
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() != nil {
		err = fmt.Errorf("reading the positions in %s: %w", t.Dir, context.Cause(ctx))
	}
	return t, &head, err
}

// find returns the pipeline, the directory of its file, and the remaining arguments.
func (c *catalog) find(args []string) (p *engine.Pipeline, beside string, rest []string, err error) {
	if len(args) > 0 {
		for _, p := range c.pipelines {
			if p.Name() == args[0] {
				return p, ".", args[1:], nil
			}
		}
		if p := c.loaded[args[0]]; p != nil {
			return p, filepath.Dir(args[0]), args[1:], nil
		}
		if c.load == nil && isPipelineFile(args[0]) {
			return nil, "", nil, errNeedsDaemon(args[0] + ": reading pipelines from YAML")
		}
		if c.load != nil && isFile(args[0]) {
			p, err := c.loadFile(args[0])
			if err != nil {
				return nil, "", nil, c.help.suggestInit(args, err)
			}
			c.loaded[args[0]] = p
			return p, filepath.Dir(args[0]), args[1:], nil
		}
	}
	if len(c.pipelines) == 1 {
		return c.pipelines[0], ".", args, nil
	}
	if len(args) > 0 && c.load != nil {
		return nil, "", nil, cmdline.UsageError(errNoFile(args))
	}
	if len(c.pipelines) > 1 {
		var names []string
		for _, p := range c.pipelines {
			names = append(names, p.Name())
		}
		return nil, "", nil, cmdline.UsageErrorf("name a pipeline: %s", strings.Join(names, ", "))
	}
	return nil, "", nil, cmdline.UsageError(&missingFileError{})
}

// loadFile loads a pipeline, if necessary and allowed without the variables in its addresses and secrets.
func (c *catalog) loadFile(file string) (*engine.Pipeline, error) {
	p, err := c.load(file)
	if _, invalid := errors.AsType[diag.Problems](err); !invalid || !isRegular(file) {
		return p, err
	}
	if p := c.loadIgnoringSinks(file); p != nil {
		return p, nil
	}
	if c.loadOffline == nil {
		return nil, err
	}
	c.unset = cmdline.UsageError(err)
	return c.loadOffline(file)
}

// loadIgnoringSinks returns the pipeline of a file that lacks only variables of sinks which the command does not use.
// Otherwise it returns nil.
func (c *catalog) loadIgnoringSinks(file string) *engine.Pipeline {
	if c.loadWithoutSinks == nil || c.ignoresSinks == nil {
		return nil
	}
	p, err := c.loadWithoutSinks(file)
	if err != nil {
		return nil
	}
	if t, err := datadir.NewTarget(p, ""); err != nil || !c.ignoresSinks(t.Plan) {
		return nil
	}
	return p
}

// isRegular reports whether a file can be read twice.
func isRegular(name string) bool {
	info, err := os.Stat(name)
	return err == nil && info.Mode().IsRegular()
}

// checkReplay refuses a replay that would connect to a source without its address or its secrets.
func (c *catalog) checkReplay(t *datadir.Target) error {
	if slices.ContainsFunc(t.Plan.Sources, func(s *plan.Source) bool { return s.Received == nil }) {
		return c.unset
	}
	return nil // the store holds all input
}

func isFile(name string) bool {
	info, err := os.Stat(name)
	return err == nil && !info.IsDir()
}

// errNoFile says why the first argument is not a pipeline's file.
func errNoFile(args []string) error {
	info, err := os.Stat(args[0])
	switch {
	case err == nil && info.IsDir():
		return fmt.Errorf("%s: is a directory, not a pipeline's file; a data directory is passed with --data", args[0])
	case err != nil && !errors.Is(err, os.ErrNotExist):
		return fmt.Errorf("%s: %w", args[0], err)
	}
	return &missingFileError{args: args}
}

// dataDir is like resolve for a command that needs only a data directory, which --data alone can identify. In that case
// the first argument counts as a pipeline file only if it looks like one, because a state can have the same name as a
// file.
func (c *catalog) dataDir(args []string, data string) (dir string, rest []string, err error) {
	t, rest, err := c.store(args, data)
	if err != nil {
		return "", nil, err
	}
	return t.Dir, rest, nil
}

// store is like dataDir, but returns a target. That has only its Dir if no pipeline is named, or if the file has a
// mistake and a daemon still runs an earlier version of it.
func (c *catalog) store(args []string, data string) (t *datadir.Target, rest []string, err error) {
	if data != "" && (len(args) == 0 || !namesFile(args[0])) && !c.holds(args) {
		dir, err := datadir.FindDir(data)
		return &datadir.Target{Dir: dir}, args, err
	}
	t, rest, err = c.resolve(args, data)
	if err == nil || len(args) == 0 {
		return t, rest, err
	}
	dir := datadir.FindEarlierVersion(dataRoot(data, filepath.Dir(args[0])), args[0])
	if dir == "" {
		return nil, nil, err
	}
	c.caller = phrase.Caller{Pipeline: args[0], Data: data, Executable: c.help.program}
	return &datadir.Target{Dir: dir}, args[1:], nil
}

// holds reports whether args select one of the program's own pipelines.
func (c *catalog) holds(args []string) bool {
	for _, p := range c.pipelines {
		if len(c.pipelines) == 1 || len(args) > 0 && p.Name() == args[0] {
			return true
		}
	}
	return false
}

// namesFile reports whether an argument looks like the name of a pipeline file, whether or not the file exists.
func namesFile(arg string) bool {
	return isPipelineFile(arg) || strings.ContainsRune(arg, filepath.Separator) || strings.ContainsRune(arg, '/')
}

func isPipelineFile(name string) bool {
	ext := strings.ToLower(filepath.Ext(name))
	return ext == ".yaml" || ext == ".yml" || ext == ".sql"
}

// reads makes cmd run on a data directory that is up to date with the pipeline's journal, if it has one.
func (c *catalog) reads(cmd *cobra.Command) *cobra.Command {
	return c.journaled(cmd, (*datadir.Target).Reading)
}

// changes is like reads, and also writes the command's changes to the journal.
func (c *catalog) changes(cmd *cobra.Command) *cobra.Command {
	return c.journaled(cmd, (*datadir.Target).Changing)
}

// restores is like changes for a command that replaces the store.
func (c *catalog) restores(cmd *cobra.Command) *cobra.Command {
	return c.journaled(cmd, (*datadir.Target).Restoring)
}

func (c *catalog) journaled(
	cmd *cobra.Command, access func(*datadir.Target, context.Context, func() error) error,
) *cobra.Command {
	plain := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		run := func() error { return plain(cmd, args) }
		if c.client != nil {
			return run()
		}
		t, _, err := c.resolve(args, cmd.Flag("data").Value.String())
		if err != nil {
			return run() // it reports the error, unless it needs no pipeline
		}
		if c.unset != nil && t.Plan.Journal != nil {
			return c.unset
		}
		c.accessed = t
		if dry, _ := cmd.Flags().GetBool("dry-run"); dry {
			return t.Reading(cmd.Context(), run)
		}
		return access(t, cmd.Context(), run)
	}
	return cmd
}
