package command

import (
	"fmt"
	"io"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/internal/runtime/deliver"
	"github.com/tridentd/tridentd/internal/runtime/exec"
)

func keepOutputCommand(a *app) *cobra.Command {
	var data string
	var yes bool
	var o exec.KeepOptions
	cmd := &cobra.Command{
		Use:   a.help.usage("keep-output"),
		Short: "Continue after a batch that differs from what a sink already has",
		Long: "If a sink has published a batch and the retry computes something else, the run stops with sink_differs.\n" +
			"Stop all processes of the pipeline and run keep-output with the unchanged definition. Sinks that append keep\n" +
			"their output. Sinks that upsert, and external states, are filled again from the store. The next run commits\n" +
			"the batch with its new result. The command lists the batch's offsets, whose output you have to reconcile.",
		RunE: func(cmd *cobra.Command, args []string) error {
			t, err := a.target(args, data)
			if err != nil {
				return err
			}
			var declined error
			o.Logger = hclog.New(&hclog.LoggerOptions{Name: "tridentd", Level: hclog.Warn, Output: a.err})
			o.Approve = func(k deliver.Keeping, extra []*deliver.ExtraRows) error {
				if yes && len(extra) > 0 {
					return deliver.RefuseDeleting(extra)
				}
				printKeeping(a.out, k)
				for _, rows := range extra {
					fmt.Fprintf(a.out, "%s\n  if some come from elsewhere, use --no-delete instead\n", rows)
				}
				declined = a.confirm(yes, "Continue?")
				return declined
			}
			k, err := datadir.KeepOutput(cmd.Context(), t, o)
			switch {
			case declined != nil:
				return declined
			case err != nil:
			case k.Txid == 0:
				fmt.Fprintln(a.err, "no batch is waiting for its commit: nothing was changed")
			default:
				fmt.Fprintf(a.err, "done: start the pipeline, which processes the records of txid %d again\n", k.Txid)
			}
			return err
		},
	}
	a.dataFlag(cmd, &data)
	cmd.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	cmd.Flags().BoolVar(&o.Delete, "delete", false, "delete all rows that the pipeline does not have from sinks that upsert")
	cmd.Flags().BoolVar(&o.NoDelete, "no-delete", false, "delete no rows from sinks that upsert, as when other programs write there too")
	cmd.MarkFlagsMutuallyExclusive("delete", "no-delete")
	return cmd
}

func printKeeping(w io.Writer, k deliver.Keeping) {
	fmt.Fprintf(w, "txid %d has not committed\n", k.Txid)
	list := func(kind string, names []string, fate string) {
		for _, name := range names {
			fmt.Fprintf(w, "  %s %s %s\n", kind, name, fate)
		}
	}
	list("sink", k.Kept, "keeps the output that it has, and does not get the new one")
	list("sink", k.Resent, "may have received the batch, and gets the new output too")
	list("sink", k.Refilled, "is filled again, which deletes rows that the pipeline does not have")
	list("sink", k.Rewritten, "gets all its rows again, but keeps any key that only the lost attempt wrote:\n"+
		"    before you start the pipeline, delete the keys that the batch has added there\n"+
		"    (in Redis, also lower the field rows of the progress hash by their number)")
	list("state", k.States, "is filled again")
	// Even output that is taken back may have been read.
	if len(k.Ranges) == 0 {
		fmt.Fprintln(w, "reconcile the output of the batch's windows and timers; it has read no records")
		return
	}
	fmt.Fprintln(w, "reconcile the output for these records:")
	for _, r := range k.Ranges {
		fmt.Fprintf(w, "  %s, offsets %d to %d\n", r.Partition, r.Start, r.End-1)
	}
}
