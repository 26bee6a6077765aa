package command

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/internal/operate/datadir"
)

func abandonCommand(a *app) *cobra.Command {
	var data string
	var yes bool
	cmd := &cobra.Command{
		Use:   "abandon FILE",
		Short: "Discard recorded batches that cannot commit; their records are reread",
		Long: "A batch that a sink rejects is retried with the same offset ranges, and the pipeline cannot be changed until it\n" +
			"commits. Stop the pipeline and run abandon with the unchanged definition. It checks that no sink holds the batch,\n" +
			"then discards it. No offset moves: the next run replans the same records, possibly with other limits or steps.",
		RunE: func(cmd *cobra.Command, args []string) error {
			t, err := a.target(args, data)
			if err != nil {
				return err
			}
			u, err := datadir.Abandon(cmd.Context(), t, func(u datadir.Uncommitted) error {
				for _, sink := range u.AtLeastOnce {
					fmt.Fprintf(a.err, "sink %s is at least once: records that it received from txid %d may be delivered again "+
						"in another batch, with different idempotency keys\n", sink, u.After+1)
				}
				return a.confirm(yes || len(u.AtLeastOnce) == 0, "Drop the batch?")
			})
			switch {
			case err != nil:
			case u.Batches == 0:
				fmt.Fprintf(a.err, "no batch is recorded after txid %d\n", u.After)
			default:
				fmt.Fprintf(a.err, "discarded the batches recorded after txid %d: the next run replans their records\n", u.After)
			}
			return err
		},
	}
	dataFlag(cmd, &data)
	cmd.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation if an at-least-once sink may have received the batch")
	return cmd
}
