package command

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/internal/server"
)

func resyncCommand(a *app) *cobra.Command {
	var data string
	var dryRun bool
	cmd := &cobra.Command{
		Use:   a.help.usage("resync", "[TABLE...]"),
		Short: "Copy tables from PostgreSQL again, after changes were missed",
		Long: "resync has the named tables copied again, or all of them: at once if the pipeline is running, and otherwise by its\n" +
			"next run. One batch applies the differences. Meanwhile the views that read those tables keep their last rows, and\n" +
			"the others advance.\n\n" +
			"With --dry-run it only reports the rows that differ from the database, and exits with status 1 if there are any.",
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
	a.dataFlag(cmd, &data)
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "compare the tables with the database, and change nothing")
	request := a.changes(cmd).RunE
	compare := a.reads(&cobra.Command{RunE: func(cmd *cobra.Command, args []string) error {
		return a.compareStopped(cmd.Context(), args, data)
	}}).RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		online, offline := a.resync, request
		if dryRun {
			online, offline = a.compareTables, compare
		}
		if a.client != nil {
			return online(cmd.Context(), a.client, args)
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
		return online(cmd.Context(), client, tables)
	}
	return cmd
}

// resync passes the request to a running daemon.
func (c console) resync(ctx context.Context, client *server.Client, tables []string) error {
	sources, err := client.Resync(ctx, tables)
	if err == nil {
		fmt.Fprintf(c.err, "the pipeline is copying these tables again: %s\n", strings.Join(sources, ", "))
	}
	return cmdline.UsageIfConfiguration(err)
}

func detachCommand(a *app) *cobra.Command {
	var data string
	cmd := &cobra.Command{
		Use:   a.help.usage("detach"),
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
	a.dataFlag(cmd, &data)
	return cmd
}
