package command

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/operate/datadir"
)

func repairCommand(a *app) *cobra.Command {
	var data string
	var yes bool
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   a.help.usage("repair"),
		Short: "Continue from the last intact commit after the store has lost later ones",
		Long: "A disk that loses synced writes leaves a store that is intact as of an earlier txid, and that no command opens.\n" +
			"repair checks the store, shows which batches are lost, and lets the pipeline continue from that txid. The next run\n" +
			"reads their records again, so the sources must still hold them. Other damage needs a savepoint.",
		RunE: func(cmd *cobra.Command, args []string) error {
			t, err := a.target(args, data)
			if err != nil {
				return err
			}
			repaired, err := datadir.Repair(cmd.Context(), t, timeout, func(l datadir.Loss) error {
				a.printLoss(t, l)
				return a.confirm(yes, fmt.Sprintf("Continue from txid %d?", l.Intact))
			})
			switch {
			case err != nil:
			case repaired:
				fmt.Fprintf(a.err, "%s is repaired\n", t.Dir)
			default:
				fmt.Fprintf(a.err, "%s is intact: there is nothing to repair\n", t.Dir)
			}
			return err
		},
	}
	a.dataFlag(cmd, &data)
	timeoutFlag(cmd, &timeout)
	cmd.Flags().BoolVar(&yes, "yes", false, "don't ask")
	return cmd
}

func (a *app) printLoss(t *datadir.Target, l datadir.Loss) {
	fmt.Fprintf(a.err, "%s is intact up to txid %d\n", t.Dir, l.Intact)
	switch l.Committed - l.Intact {
	case 0:
		fmt.Fprintln(a.err, "no commit is known to be lost")
	case 1:
		fmt.Fprintf(a.err, "txid %d is lost: the next run reads its records again\n", l.Committed)
	default:
		fmt.Fprintf(a.err, "txids %d to %d are lost: the next run reads their records again\n", l.Intact+1, l.Committed)
	}
	for _, sink := range l.AtLeastOnce {
		fmt.Fprintf(a.err, "sink %s is at least once, and may receive their output twice\n", sink)
	}
	for _, err := range l.Refusals {
		fmt.Fprintln(a.err, a.speller().Sprintf("the next run will be refused: %v", err))
	}
	if t.Plan.Coordination != nil && l.Committed > l.Intact {
		fmt.Fprintln(a.err, a.speller().Sprintf("ZooKeeper may be ahead of the store: after the repair, %s",
			cmdline.ExportToZooKeeper.Run()))
	}
}
