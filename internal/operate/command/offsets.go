package command

import (
	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/internal/base/cmdline"
)

func offsetsCommand(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "offsets",
		Short: "Show, reset, export and import a pipeline's offsets",
		Long: "The authoritative offsets are in the pipeline's data directory. The consumer group and ZooKeeper mirror them for\n" +
			"other tools; a mirror may lag, but never leads.",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 0 {
				return cmdline.UsageErrorf("unknown command offsets %q; %s offsets --help lists them", args[0], a.help.program)
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(
		a.withoutSinks(a.remote(a.reads(offsetsShowCommand(a)))), a.withoutSinks(a.reads(offsetsExportCommand(a))),
		a.withoutSinksIf(isSingleProcess, a.changes(offsetsResetCommand(a))),
		a.withoutSinksIf(isSingleProcess, a.changes(offsetsImportCommand(a))),
	)
	return cmd
}
