package command

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/internal/server"
)

const pausePoll = 50 * time.Millisecond

func pauseCommand(a *app) *cobra.Command {
	var data string
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   a.help.usage("pause"),
		Short: "Hold a running pipeline at a batch boundary",
		Long: "pause keeps the daemon from beginning new batches, and waits until those in flight have committed.\n" +
			"The daemon keeps its lock, stays ready and answers queries. resume, a restart or a failover ends the pause.",
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.withDaemon(args, data, func(client *server.Client) error {
				st, err := pause(cmd.Context(), client, timeout)
				if err == nil {
					_, err = fmt.Fprintf(a.out, "pipeline %s is paused at txid %d%s\n", st.Pipeline, st.Committed, notReady(&st))
				}
				return err
			})
		},
	}
	a.dataFlag(cmd, &data)
	cmd.Flags().DurationVar(&timeout, "timeout", time.Minute, "how long to wait for the batches in flight")
	return cmd
}

// notReady returns the end of a sentence about a pipeline that cannot process batches anyway, or "".
func notReady(st *server.Status) string {
	if st.Ready {
		return ""
	}
	return ", and is not ready: " + strings.Join(st.Reasons, "; ")
}

// pause returns the first status in which the pause is complete.
func pause(ctx context.Context, client *server.Client, timeout time.Duration) (server.Status, error) {
	deadline := time.Now().Add(timeout)
	st, err := client.Pause(ctx)
	for ; err == nil; st, err = client.Status(ctx) {
		switch {
		case !st.Paused && st.Cluster != nil && st.Cluster.Master == "": // this worker has not heard from it lately
			if time.Now().After(deadline) {
				return st, fmt.Errorf("the master has not confirmed the pause within %s; see the status command", timeout)
			}
		case !st.Paused:
			return st, fmt.Errorf("pipeline %s was resumed or restarted before the pause was complete", st.Pipeline)
		case len(st.InFlight) == 0:
			return st, nil
		case time.Now().After(deadline):
			return st, fmt.Errorf("txid %d is still in flight after %s; no further batch begins",
				st.InFlight[0].Txid, timeout)
		}
		time.Sleep(pausePoll)
	}
	return st, err
}

func resumeCommand(a *app) *cobra.Command {
	var data string
	cmd := &cobra.Command{
		Use:   a.help.usage("resume"),
		Short: "Let a paused pipeline continue",
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.withDaemon(args, data, func(client *server.Client) error {
				st, err := client.Resume(cmd.Context())
				if err == nil {
					_, err = fmt.Fprintf(a.out, "pipeline %s has resumed%s\n", st.Pipeline, notReady(&st))
				}
				return err
			})
		},
	}
	a.dataFlag(cmd, &data)
	return cmd
}
