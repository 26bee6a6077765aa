package command

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/server"
)

// statusWithEnds returns a daemon's status. Only the leader watches the ends of the partitions, so any other process
// is asked to look them up.
func statusWithEnds(ctx context.Context, client *server.Client) (server.Status, error) {
	st, err := client.Status(ctx)
	if err != nil || st.Role != "standby" {
		return st, err
	}
	offsets, err := client.Offsets(ctx)
	if err != nil {
		return st, nil //nolint:nilerr // the ends stay unknown
	}
	st.Partitions = st.Partitions[:0]
	for _, p := range offsets.Partitions {
		if p.Committed >= 0 || p.End >= 0 {
			st.Partitions = append(st.Partitions, server.PartitionStatus{
				Source: p.Source, Topic: p.Topic, Partition: p.Partition,
				Committed: p.Committed, End: p.End, LogEnd: p.LogEnd, Lag: p.Lag, Error: p.Error, EventTime: p.EventTime,
			})
		}
	}
	return st, nil
}

// printCluster prints each worker with its slots, and then the slots that hold batches up.
func printCluster(w io.Writer, c *server.ClusterStatus) {
	master := "no master"
	if c.Master != "" {
		master = "master " + c.Master
	}
	fmt.Fprintf(w, "cluster: %s, %s, %s\n", phrase.Count(int64(len(c.Workers)), "worker", "workers"),
		phrase.Count(int64(len(c.Slots)), "slot", "slots"), master)
	owned := map[string][]string{}
	for _, s := range c.Slots {
		owned[s.Worker] = append(owned[s.Worker], strconv.Itoa(s.Slot))
	}
	for _, name := range c.Workers {
		label, slots := name, "no slots"
		if name == c.Worker {
			label += " (this one)"
		}
		if len(owned[name]) > 0 {
			slots = "slots " + strings.Join(owned[name], ", ")
		}
		fmt.Fprintf(w, "  worker %s: %s\n", label, slots)
	}
	if len(owned[""]) > 0 {
		fmt.Fprintf(w, "  without a known owner: slots %s\n", strings.Join(owned[""], ", "))
	}
	for _, s := range c.Slots {
		if s.Phase != "restoring" {
			continue
		}
		read := phrase.Int(s.Restored)
		if s.Total > 0 {
			read += " of about " + phrase.Int(s.Total)
		}
		fmt.Fprintf(w, "  slot %d is restoring: %s bytes\n", s.Slot, read)
	}
}
