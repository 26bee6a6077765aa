package command

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/state"
)

func lagCommand(a *app) *cobra.Command {
	var data, format string
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   a.help.usage("lag"),
		Short: "Show the lag of each partition",
		Long: "lag compares the end offset of each partition with its committed offset, whether or not the pipeline is\n" +
			"running. Deleted records are not counted, and those behind an open transaction have their own column.\n" +
			"For PostgreSQL it also shows the log that has not been read, and the log that the replication slot retains.\n" +
			"For sources with event time it shows that of each partition and, below a table, what results wait for.\n" +
			"With --server it shows the offsets that the daemon last saw.",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := CheckFormat(format); err != nil {
				return err
			}
			ctx, cancel := datadir.WithTimeout(cmd.Context(), timeout)
			defer cancel()
			if a.client != nil {
				return a.withDaemon(args, data, func(client *server.Client) error { return remoteLag(ctx, a.out, client, format) })
			}
			t, head, err := a.head(ctx, args, data)
			if err != nil {
				return err
			}
			lags, failed := datadir.Lags(ctx, t, head)
			databases, unmeasured := datadir.Databases(ctx, t, head)
			if err := printLag(a.out, lags, databases, failed == nil, format, time.Now()); err != nil {
				return err
			}
			if format == FormatTable && head.Txid > 0 {
				waits, unread := datadir.ReadWaits(cmd.Context(), t)
				printWaits(a.out, head.SourceTimes(), waits, unread)
			}
			return errors.Join(failed, unmeasured)
		},
	}
	a.dataFlag(cmd, &data)
	FormatFlag(cmd, &format)
	timeoutFlag(cmd, &timeout)
	return cmd
}

// remoteLag prints the lag as the daemon last saw it.
func remoteLag(ctx context.Context, w io.Writer, client *server.Client, format string) error {
	st, err := statusWithEnds(ctx, client)
	if err != nil {
		return err
	}
	if len(st.Partitions) == 0 && !st.Ready {
		return fmt.Errorf("the daemon does not know the lag: %s", strings.Join(st.Reasons, "; "))
	}
	var lags []datadir.Lag
	for _, p := range st.Partitions {
		lags = append(lags, datadir.LagOfStatus(p))
	}
	if err := printLag(w, lags, st.Databases, true, format, time.Now()); err != nil || format != FormatTable {
		return err
	}
	waits, unread := client.Waits(ctx)
	printWaits(w, datadir.SourceTimesIn(&st), waits, unread)
	return nil
}

var lagColumns = []state.Column{
	{Name: "source", Type: "string"},
	{Name: "topic", Type: "string"},
	{Name: "partition", Type: "int"},
	{Name: "committed", Type: "int"},
	{Name: "end", Type: "int"},
	{Name: "lag", Type: "int"},
	{Name: "held_back", Type: "int"},
	{Name: "oldest", Type: "timestamp"},
	{Name: "age_seconds", Type: "float"},
	{Name: "note", Type: "string"},
}

// printLag prints the partitions and, below a table, the totals. complete says that every source has answered.
func printLag(w io.Writer, lags []datadir.Lag, databases []server.DatabaseStatus, complete bool, format string, now time.Time) error {
	var table [][]value.Value
	var times []*server.PartitionTime
	var total, held int64
	var oldest time.Time
	for _, l := range lags {
		times = append(times, l.EventTime)
		total += max(l.Lag, 0)
		complete = complete && l.Lag >= 0
		held += max(l.HeldBack, 0)
		when, age := value.NullValue(), value.NullValue()
		if !l.Oldest.IsZero() {
			when, age = value.TimeOf(l.Oldest.UnixNano()), value.FloatOf(seconds(now.Sub(l.Oldest)))
			if oldest.IsZero() || l.Oldest.Before(oldest) {
				oldest = l.Oldest
			}
		}
		table = append(table, []value.Value{
			value.StringOf(l.Source), value.StringOf(l.Topic), value.IntOf(int64(l.Number)),
			known(l.Committed), known(l.End), known(l.Lag), known(l.HeldBack), when, age, noted(l.Note),
		})
	}
	if err := printPartitions(w, format, lagColumns, table, databases, times); err != nil || format != FormatTable {
		return err
	}
	line := fmt.Sprintf("total: lag %s, held back %s", phrase.Int(total), phrase.Int(held))
	if !complete {
		line = "total: lag unknown"
		if total > 0 {
			line += ", at least " + phrase.Int(total)
		}
	} else if !oldest.IsZero() {
		line += fmt.Sprintf(", the oldest record is %s old", max(0, now.Sub(oldest)).Round(time.Second))
	}
	_, err := fmt.Fprintln(w, line)
	return err
}

// seconds rounds an age down to milliseconds. A negative age becomes 0.
func seconds(d time.Duration) float64 { return float64(max(d, 0).Milliseconds()) / 1e3 }
