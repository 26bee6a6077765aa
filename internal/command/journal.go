package command

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/server"
)

// Commands work on a data directory. Where a pipeline's store lies in a journal that is only a copy, which may be old or missing: reads
// and changes stand between the two, so that no command needs to know.

// reads has a command find the data directory equal to the journal.
func (a *app) reads(cmd *cobra.Command) *cobra.Command { return a.journaled(cmd, pullAndRun) }

// changes has a command work under the journal's lock, and brings what it has made of the data directory there.
func (a *app) changes(cmd *cobra.Command) *cobra.Command {
	return a.journaled(cmd, func(ctx context.Context, o pebblestate.Options, run func() error) error {
		if dry, err := cmd.Flags().GetBool("dry-run"); err == nil && dry {
			return pullAndRun(ctx, o, run)
		}
		if _, err := o.Journal.Acquire(ctx, false); err != nil {
			return err
		}
		if err := pullAndRun(ctx, o, run); err != nil || !pebblestate.Exists(o.Dir) {
			return err
		}
		if err := pebblestate.Push(ctx, o); err != nil {
			return fmt.Errorf("the change may not have reached %s, where alone it counts: move %s away, look whether it is there, and make it again if it isn't: %w", o.Journal.Name(), o.Dir, err)
		}
		return nil
	})
}

func pullAndRun(ctx context.Context, o pebblestate.Options, run func() error) error {
	if err := pebblestate.Pull(ctx, o); err != nil {
		return err
	}
	return run()
}

// journaled has around run a command whose pipeline has a journal, unless a daemon works in the data directory.
func (a *app) journaled(cmd *cobra.Command, around func(ctx context.Context, o pebblestate.Options, run func() error) error) *cobra.Command {
	plain := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		run := func() error { return plain(cmd, args) }
		// Arguments that name no pipeline are the command's to explain: some need none.
		t, _, err := a.resolve(args, cmd.Flag("data").Value.String())
		if err != nil || t.journal == nil {
			return run()
		}
		if client, err := server.Dial(t.dir); err == nil {
			client.Close()
			return run()
		}
		j, err := t.journal.Open(plan.Env{Logger: hclog.NewNullLogger()})
		if err != nil {
			return Usage(err)
		}
		err = around(cmd.Context(), pebblestate.Options{Dir: t.dir, Pipeline: t.pipeline.Name(), Journal: j}, run)
		return errors.Join(err, j.Close(cmd.Context()))
	}
	return cmd
}
