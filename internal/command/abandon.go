package command

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/pebblestate"
)

func (a *app) abandonCommand() *cobra.Command {
	var data string
	var yes bool
	cmd := &cobra.Command{
		Use:   "abandon FILE",
		Short: "Drop batches that were recorded and can't commit; their records are read again",
		Long: "A batch that a target refuses comes again as it was recorded, and until it has committed the pipeline can't be changed.\n" +
			"abandon, with the pipeline as it was and at rest, makes sure that no target holds the batch, and drops its record. No position\n" +
			"moves: the next run plans the same records anew, with other limits or other steps.",
		RunE: func(cmd *cobra.Command, args []string) error {
			t, rest, err := a.resolve(args, data)
			if err != nil {
				return err
			}
			if len(rest) > 0 {
				return Usagef("unexpected argument %q", rest[0])
			}
			return a.abandon(cmd.Context(), t, yes)
		},
	}
	dataFlag(cmd, &data)
	cmd.Flags().BoolVar(&yes, "yes", false, "don't ask where a sink that is at least once may have been sent the batch")
	return cmd
}

func (a *app) abandon(ctx context.Context, t *target, yes bool) (err error) {
	pl, err := t.pipeline.Plan()
	if err != nil {
		return Usage(err)
	}
	db, err := pebblestate.Open(ctx, pebblestate.Options{Dir: t.dir, Pipeline: pl.Name})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	snap, err := db.Store().Load(ctx)
	if err != nil {
		return err
	}
	if len(snap.Recorded) == 0 {
		fmt.Fprintf(a.err, "nothing is recorded behind txid %d\n", snap.Txid)
		return nil
	}
	safe := true
	for _, s := range pl.Sinks {
		if s.AtLeastOnce {
			safe = false
			fmt.Fprintf(a.err, "sink %s is at least once: what it has taken of txid %d may come again in another batch, under other keys\n", s.Name, snap.Txid+1)
		}
	}
	if err := a.confirm(yes || safe, "Drop the batch?"); err != nil {
		return err
	}
	if err := engine.Abandon(ctx, t.pipeline, db); err != nil {
		return err
	}
	fmt.Fprintf(a.err, "what was recorded behind txid %d is dropped: the next run plans it anew\n", snap.Txid)
	return nil
}
