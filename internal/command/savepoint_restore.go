package command

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/internal/admin"
	"github.com/tridentd/tridentd/savepoint"
)

func savepointRestore(a *app) *cobra.Command {
	var f savepointFlags
	var o admin.RestoreOptions
	var to txidFlag
	cmd := &cobra.Command{
		Use:   "restore FILE NAME",
		Short: "Make a savepoint the pipeline's data directory",
		Long: "restore makes the copy that a savepoint holds the pipeline's data directory; run goes on from there. A directory that is\n" +
			"there already is moved aside with --replace. With --to-txid the batches behind the savepoint, up to that txid, are run\n" +
			"again from the ledger of the directory that is replaced, and compared with it.\n\n" +
			"The targets of the pipeline's sinks are asked first: where one holds output of batches that what is restored doesn't have, or less than\n" +
			"that was given it, nothing is replaced, and the error says which --to-txid fits.",
		Example: "  tridentd savepoint restore orders.yaml before-upgrade --replace\n  tridentd savepoint restore orders.yaml before-upgrade --replace --to-txid 1234",
		RunE: func(cmd *cobra.Command, args []string) error {
			return f.with(cmd.Context(), a, args, 1, "the savepoint's name", func(t *admin.Target, place savepoint.Place, rest []string) error {
				limitMemory(t)
				o.Place, o.Name, o.To = place, rest[0], to.txid
				r, err := admin.Restore(cmd.Context(), t, o)
				if err == nil {
					fmt.Fprintf(a.err, "%s holds the pipeline as of txid %d\n", r.Dir, r.Txid)
				}
				return err
			})
		},
	}
	f.add(cmd)
	cmd.Flags().BoolVar(&o.Replace, "replace", false, "move the present data directory aside")
	cmd.Flags().BoolVar(&o.OtherStore, "other-store", false, "restore a savepoint of another store of the pipeline than the one that is replaced")
	cmd.Flags().BoolVar(&o.AnySinks, "any-sinks", false, "restore it whatever the targets of the sinks hold: a run of it may be refused")
	cmd.Flags().Var(&to, "to-txid", "run the batches behind the savepoint again, up to this one")
	timeoutFlag(cmd, &o.Timeout)
	return cmd
}
