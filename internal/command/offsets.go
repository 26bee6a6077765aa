package command

import (
	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/internal/usage"
)

func offsetsCommand(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "offsets",
		Short: "Show, set and pass on where a pipeline stands",
		Long: "The truth about where a pipeline stands lies in its data directory. The consumer group and ZooKeeper show it to others; they\n" +
			"may lag behind and never lead.",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 0 {
				return usage.Errorf("unknown command offsets %q; tridentd offsets --help lists them", args[0])
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(
		a.remote(a.reads(offsetsShowCommand(a))), a.changes(offsetsResetCommand(a)),
		a.reads(offsetsExportCommand(a)), a.changes(offsetsImportCommand(a)),
	)
	return cmd
}
