package command

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/internal/operate/datadir"
)

func resyncCommand(a *app) *cobra.Command {
	var data string
	cmd := &cobra.Command{
		Use:   "resync FILE [TABLE...]",
		Short: "Copy tables from PostgreSQL again, after changes were missed",
		Long: "resync makes the next run of a stopped pipeline copy the named tables again, or all of them. The copy replaces\n" +
			"the stored rows in one batch, so views and sinks get only the differences. Reads are answered meanwhile.",
		RunE: func(cmd *cobra.Command, args []string) error {
			t, tables, err := a.resolve(args, data)
			if err != nil {
				return err
			}
			sources, err := datadir.Resync(cmd.Context(), t, tables)
			if err == nil {
				fmt.Fprintf(a.err, "the next run copies these tables again: %s\n", strings.Join(sources, ", "))
			}
			return err
		},
	}
	dataFlag(cmd, &data)
	return cmd
}

func detachCommand(a *app) *cobra.Command {
	var data string
	cmd := &cobra.Command{
		Use:   "detach FILE",
		Short: "Drop a stopped pipeline's replication slot and publication",
		Long: "PostgreSQL keeps its log for a replication slot until the slot is dropped. Run detach when a pipeline is retired,\n" +
			"or stays stopped for long. The stored rows remain readable. A later run creates a new slot and copies all tables again.",
		RunE: func(cmd *cobra.Command, args []string) error {
			t, err := a.target(args, data)
			if err != nil {
				return err
			}
			if err := datadir.Detach(cmd.Context(), t); err != nil {
				return err
			}
			fmt.Fprintf(a.err, "pipeline %s is detached from its database\n", t.Plan.Name)
			return nil
		},
	}
	dataFlag(cmd, &data)
	return cmd
}
