package command

import (
	"strconv"

	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/operate/datadir"
)

func diffCommand(a *app) *cobra.Command {
	var data, format string
	cmd := &cobra.Command{
		Use:   a.help.usage("diff", "NAME TXID [TXID]"),
		Short: "Show the rows that changed between two txids",
		Long: "diff prints the rows of a state that differ between two committed txids. The second defaults to the last committed\n" +
			"txid. Earlier states are rebuilt from the ledger's kept changes, or else by replay.",
		Example: a.help.example("diff", "orders.sql", "revenue 1200 1234"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := CheckFormat(format); err != nil {
				return err
			}
			var t *datadir.Target // nil with --server
			var err error
			rest := args
			if a.client == nil {
				if t, rest, err = a.resolve(args, data); err != nil {
					return err
				}
				if err := a.checkReplay(t); err != nil {
					return err
				}
			}
			if len(rest) < 2 || len(rest) > 3 {
				return cmdline.UsageErrorf("name a table, a view or a state, and one or two txids")
			}
			var txids []batch.Txid
			for _, s := range rest[1:] {
				n, err := strconv.ParseUint(s, 10, 63)
				if err != nil {
					return cmdline.UsageErrorf("%q is not a valid txid", s)
				}
				txids = append(txids, batch.Txid(n))
			}
			o := datadir.DiffOptions{State: rest[0], From: txids[0]}
			if len(txids) > 1 {
				o.To = &txids[1]
			}
			p := a.newResultPrinter(format)
			if t == nil {
				err = a.client.Diff(cmd.Context(), o.State, o.From, o.To, p)
			} else {
				limitMemory(t)
				err = datadir.Diff(cmd.Context(), t, o, p)
			}
			if err != nil {
				return err
			}
			return p.End()
		},
	}
	a.dataFlag(cmd, &data)
	FormatFlag(cmd, &format)
	return cmd
}
