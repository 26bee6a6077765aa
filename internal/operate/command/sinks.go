package command

import (
	"fmt"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/operate/datadir"
)

func sinksCommand(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "sinks",
		Short: "Reset the progress of sinks and dead letters",
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return cmdline.UsageErrorf("unknown command sinks %q; %s sinks --help lists them", args[0], a.help.program)
			}
			return cmd.Help()
		},
	}
	cmd.AddCommand(a.changes(sinksResetCommand(a)))
	return cmd
}

func sinksResetCommand(a *app) *cobra.Command {
	var data string
	var yes bool
	var o datadir.SinkResetOptions
	cmd := &cobra.Command{
		Use:   a.help.usage("reset", "[SINK...]"),
		Short: "Make sinks continue from the pipeline's last commit",
		Long: "A run refuses a sink whose destination has another progress than the store: after a restore, after the progress\n" +
			"has expired, or if the destination was replaced. reset lets the named sinks of a stopped pipeline continue, or\n" +
			"without names all that would be refused. The dead letters are the sink dead_letters.\n\n" +
			"A sink that upserts gets all its rows again. For any other, reset first shows what it would repeat or miss.\n" +
			"The ledger records the reset.",
		Example: exampleLines(
			a.help.example("sinks reset", "shop.sql"),
			a.help.example("sinks reset", "shop.sql", "dead_letters --yes"),
		),
		RunE: func(cmd *cobra.Command, args []string) error {
			t, names, err := a.resolve(args, data)
			if err != nil {
				return err
			}
			o.Sinks = names
			o.Logger = hclog.New(&hclog.LoggerOptions{Name: "tridentd", Level: hclog.Warn, Output: a.err})
			o.Approve = func(effects []datadir.SinkEffect) error {
				for _, e := range effects {
					fmt.Fprintf(a.out, "sink %s %s\n", e.Sink, e.Effect)
				}
				return a.confirm(yes, "Reset the progress?")
			}
			txid, err := datadir.ResetSinks(cmd.Context(), t, o)
			switch {
			case err != nil:
			case txid == 0:
				fmt.Fprintln(a.err, "nothing to change: every sink has the store's progress; name a sink to reset it anyway")
			default:
				fmt.Fprintf(a.err, "reset as txid %d; the next run continues from there\n", txid)
			}
			return err
		},
	}
	a.dataFlag(cmd, &data)
	timeoutFlag(cmd, &o.Timeout)
	cmd.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	cmd.Flags().BoolVar(&o.Delete, "delete", false, "delete all rows that the pipeline does not have from sinks that upsert")
	cmd.Flags().BoolVar(&o.NoDelete, "no-delete", false, "delete no rows from sinks that upsert, as when other programs write there too")
	cmd.MarkFlagsMutuallyExclusive("delete", "no-delete")
	return cmd
}
