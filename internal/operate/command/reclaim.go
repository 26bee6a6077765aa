package command

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/internal/server"
)

func reclaimCommand(a *app) *cobra.Command {
	var data string
	removed := a.help.choose("removed views", "removed states")
	cmd := &cobra.Command{
		Use:   a.help.usage("reclaim"),
		Short: "Free the disk space of " + removed + " and old base snapshots",
		Long: "Base snapshots keep the files of " + removed + " for up to the ledger's retention. reclaim frees that\n" +
			"space now, whether the pipeline is running or stopped. It replaces the base snapshots by one of the present txid,\n" +
			"so earlier txids may then need a savepoint to be replayed or queried. Each replica has its own base snapshots.\n\n" +
			"On a worker of a cluster, reclaim also removes the local stores of slots that have moved to other workers.",
		RunE: func(cmd *cobra.Command, args []string) error {
			result, err := a.reclaim(cmd.Context(), args, data)
			if err != nil {
				return err
			}
			fmt.Fprintf(a.err, "freed %s bytes\n", phrase.Int(result.Bytes))
			if result.Base > 0 {
				fmt.Fprintf(a.err, "the base snapshot for replays is at txid %d\n", result.Base)
			}
			return nil
		},
	}
	a.dataFlag(cmd, &data)
	return cmd
}

// reclaim passes the request to the daemon that has the store open, or else opens the store.
func (a *app) reclaim(ctx context.Context, args []string, data string) (server.Reclaimed, error) {
	if a.client != nil {
		if err := noArguments(args); err != nil {
			return server.Reclaimed{}, err
		}
		return a.client.Reclaim(ctx)
	}
	t, err := a.target(args, data)
	if err != nil {
		return server.Reclaimed{}, err
	}
	if client, err := server.Dial(t.Dir); err == nil {
		defer client.Close()
		if st, err := client.Status(ctx); err != nil || !st.Held {
			return client.Reclaim(ctx)
		}
	}
	result, err := datadir.Reclaim(ctx, t)
	return server.Reclaimed(result), err
}

// diskUsageOf requests the daemon's disk usage. It returns nil if that fails, as it does if the daemon is of an earlier
// release or has no store open.
func diskUsageOf(ctx context.Context, client *server.Client) *server.DiskUsage {
	usage, err := client.DiskUsage(ctx)
	if err != nil {
		return nil
	}
	return &usage
}

// printBases says what the base snapshots keep, if there are any. usage may be nil.
func printBases(w io.Writer, usage *server.DiskUsage, program string) {
	if usage == nil || usage.Bases == 0 {
		return
	}
	fmt.Fprintf(w, "\ndisk: %s bytes in the store, and %s more in %s", phrase.Int(usage.StoreBytes),
		phrase.Int(usage.BaseBytes), phrase.Count(int64(usage.Bases), "base snapshot", "base snapshots"))
	const worthFreeing = 1 << 20 // even a new base has some small files of its own
	if usage.BaseBytes >= worthFreeing {
		fmt.Fprintf(w, " (%s reclaim frees those, and shortens the history)", program)
	}
	fmt.Fprintln(w)
}
