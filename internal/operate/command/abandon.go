package command

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/internal/operate/datadir"
)

func abandonCommand(a *app) *cobra.Command {
	var data string
	var yes bool
	var without []string
	cmd := &cobra.Command{
		Use:   a.help.usage("abandon"),
		Short: "Discard recorded batches that cannot commit; their records are reread",
		Long: "A batch that a sink rejects is retried with the same offset ranges, and the pipeline cannot be changed until it\n" +
			"commits. Stop the pipeline and run abandon with the unchanged definition. It checks that no sink holds the batch,\n" +
			"then discards it. No offset moves: the next run replans the same records, possibly with other limits or steps.\n" +
			"If a sink holds a batch that can never commit, or its destination is lost, name the sink with --without.",
		RunE: func(cmd *cobra.Command, args []string) error {
			t, err := a.target(args, data)
			if err != nil {
				return err
			}
			u, err := datadir.Abandon(cmd.Context(), t, without, func(u datadir.Uncommitted) error {
				for _, sink := range u.AtLeastOnce {
					fmt.Fprintf(a.err, "sink %s is at least once: records that it received from txid %d may be delivered again "+
						"in another batch, with different idempotency keys\n", sink, u.After+1)
				}
				if len(without) > 0 {
					printLeftOutput(a.err, without, u)
				}
				return a.confirm(yes || len(u.AtLeastOnce)+len(without) == 0, "Drop the batch?")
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
	a.dataFlag(cmd, &data)
	cmd.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation if a sink may have received the batch")
	cmd.Flags().StringSliceVar(&without, "without", nil,
		"do not contact the sinks or external states with these `NAMES`; they keep what they have of the batch")
	return cmd
}

// printLeftOutput says what --without may leave in the destinations, and how to continue.
func printLeftOutput(w io.Writer, without []string, u datadir.Uncommitted) {
	fmt.Fprintf(w, "any output of txid %d stays in %s, and has to be reconciled\n", u.After+1, strings.Join(without, ", "))
	for _, r := range u.Ranges {
		fmt.Fprintf(w, "  it has read %s, offsets %d to %d\n", r.Partition, r.Start, r.End-1)
	}
	fmt.Fprintln(w, "a sink that has this output continues only after sinks reset, and an external state with run --refill")
}
