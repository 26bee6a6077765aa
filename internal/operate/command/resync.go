package command

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/internal/base/usage"
	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/server"
)

func resyncCommand(a *app) *cobra.Command {
	var data string
	cmd := &cobra.Command{
		Use:   "resync FILE [TABLE...]",
		Short: "Copy tables from PostgreSQL again, after changes were missed",
		Long: "resync has the named tables copied again, or all of them: at once if the pipeline is running, and otherwise by its\n" +
			"next run. The copy replaces the stored rows in one batch, so views and sinks get only the differences. Reads are\n" +
			"answered meanwhile.",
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
	offline := a.changes(cmd).RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if a.client != nil {
			return a.resync(cmd.Context(), a.client, args)
		}
		t, tables, err := a.resolve(args, data)
		if err != nil {
			return err
		}
		client, err := server.Dial(t.Dir)
		if err != nil {
			return offline(cmd, args)
		}
		defer client.Close()
		if st, err := client.Status(cmd.Context()); err == nil && st.Held {
			return offline(cmd, args)
		}
		return a.resync(cmd.Context(), client, tables)
	}
	return cmd
}

// resync passes the request to a running daemon.
func (c console) resync(ctx context.Context, client *server.Client, tables []string) error {
	sources, err := client.Resync(ctx, tables)
	if err == nil {
		fmt.Fprintf(c.err, "the pipeline is copying these tables again: %s\n", strings.Join(sources, ", "))
	}
	return usage.IfConfiguration(err)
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
			if err := datadir.DetachJournaled(cmd.Context(), t); err != nil {
				return err
			}
			fmt.Fprintf(a.err, "pipeline %s is detached from its database\n", t.Plan.Name)
			return nil
		},
	}
	dataFlag(cmd, &data)
	return cmd
}
