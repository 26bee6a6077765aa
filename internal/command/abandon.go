package command

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/internal/admin"
)

func abandonCommand(a *app) *cobra.Command {
	var data string
	var yes bool
	cmd := &cobra.Command{
		Use:   "abandon FILE",
		Short: "Drop batches that were recorded and can't commit; their records are read again",
		Long: "A batch that a target refuses comes again as it was recorded, and until it has committed the pipeline can't be changed.\n" +
			"abandon, with the pipeline as it was and at rest, makes sure that no target holds the batch, and drops its record. No position\n" +
			"moves: the next run plans the same records anew, with other limits or other steps.",
		RunE: func(cmd *cobra.Command, args []string) error {
			t, err := a.target(args, data)
			if err != nil {
				return err
			}
			u, err := admin.Abandon(cmd.Context(), t, func(u admin.Uncommitted) error {
				for _, sink := range u.AtLeastOnce {
					fmt.Fprintf(a.err, "sink %s is at least once: what it has taken of txid %d may come again "+
						"in another batch, under other keys\n", sink, u.After+1)
				}
				return a.confirm(yes || len(u.AtLeastOnce) == 0, "Drop the batch?")
			})
			switch {
			case err != nil:
			case u.Batches == 0:
				fmt.Fprintf(a.err, "nothing is recorded behind txid %d\n", u.After)
			default:
				fmt.Fprintf(a.err, "what was recorded behind txid %d is dropped: the next run plans it anew\n", u.After)
			}
			return err
		},
	}
	dataFlag(cmd, &data)
	cmd.Flags().BoolVar(&yes, "yes", false, "don't ask where a sink that is at least once may have been sent the batch")
	return cmd
}
