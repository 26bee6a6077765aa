package command

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/savepoint"
)

func savepointRestore(a *app) *cobra.Command {
	var f savepointFlags
	var o datadir.RestoreOptions
	var to txidFlag
	cmd := &cobra.Command{
		Use:   a.help.usage("restore", "NAME"),
		Short: "Restore the pipeline's data directory from a savepoint",
		Long: "restore copies a savepoint into the pipeline's data directory, and run resumes from there. --replace moves an\n" +
			"existing directory aside. --to-txid reruns the batches after the savepoint, up to that txid, from the replaced\n" +
			"directory's ledger, and verifies them against it.\n\n" +
			"restore first checks the sinks. If one is ahead of the restored store, or lacks output that it was sent, nothing is\n" +
			"replaced, and the error says which --to-txid would match.",
		Example: exampleLines(
			a.help.example("savepoint restore", "orders.sql", "before-upgrade --replace"),
			a.help.example("savepoint restore", "orders.sql", "before-upgrade --replace --to-txid 1234"),
		),
		RunE: func(cmd *cobra.Command, args []string) error {
			return f.with(cmd.Context(), a, args, 1, "the savepoint's name", func(t *datadir.Target, place savepoint.Place, rest []string) error {
				if err := savepoint.CheckName(rest[0]); err != nil { // before any advice about the data directory
					return err
				}
				limitMemory(t)
				o.Place = place
				o.Name = rest[0]
				o.To = to.txid
				r, err := datadir.Restore(cmd.Context(), t, o)
				if err == nil {
					fmt.Fprintf(a.err, "%s holds the pipeline as of txid %d\n", r.Dir, r.Txid)
				}
				return err
			})
		},
	}
	f.add(a, cmd)
	cmd.Flags().BoolVar(&o.Replace, "replace", false, "move the present data directory aside")
	cmd.Flags().BoolVar(&o.OtherStore, "other-store", false, "allow a savepoint that was taken from a different store of this pipeline")
	cmd.Flags().BoolVar(&o.DiscardPosted, "discard-posted", false, "accept the loss of the records that were posted after the savepoint")
	cmd.Flags().BoolVar(&o.AnySinks, "any-sinks", false, "restore even if the sinks do not match the savepoint; run may then refuse to start")
	cmd.Flags().Var(&to, "to-txid", "rerun the batches after the savepoint, up to this txid")
	timeoutFlag(cmd, &o.Timeout)
	return cmd
}
