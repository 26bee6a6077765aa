package command

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"runtime"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/safetext"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/operate/backend"
	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/state"
)

func statusCommand(a *app) *cobra.Command {
	var data, format string
	cmd := &cobra.Command{
		Use:   a.help.usage("status"),
		Short: "Show the status of a running pipeline",
		Long: "status shows whether the pipeline is ready, the lag and event time of each partition, what results wait for,\n" +
			"and the rows, size and time of each step of " + a.help.choose("each table and view", "the pipeline") + ".\n--format csv prints only the partitions.",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := CheckFormat(format); err != nil {
				return err
			}
			return a.withDaemon(args, data, func(client *server.Client) error {
				st, err := statusWithEnds(cmd.Context(), client)
				if err != nil {
					return err
				}
				return a.printReport(cmd.Context(), client, &st, format)
			})
		},
	}
	a.dataFlag(cmd, &data)
	FormatFlag(cmd, &format)
	a.internalsFlag(cmd)
	return cmd
}

var statusColumns = []state.Column{
	{Name: "source", Type: "string"},
	{Name: "topic", Type: "string"},
	{Name: "partition", Type: "int"},
	{Name: "committed", Type: "int"},
	{Name: "end", Type: "int"},
	{Name: "lag", Type: "int"},
	{Name: "note", Type: "string"},
}

// printReport prints the status and, if the daemon can report them, the operators. A standby cannot, and neither can a
// daemon of an earlier release or one whose pipeline has not started.
func (a *app) printReport(ctx context.Context, client *server.Client, st *server.Status, format string) error {
	w := a.out
	if format == FormatCSV {
		return printStatus(w, st, format, a.help.program)
	}
	operators, unavailable := client.Operators(ctx)
	disk := diskUsageOf(ctx, client)
	waits, unread := client.Waits(ctx)
	if format == FormatJSON {
		enc := json.NewEncoder(w)
		enc.SetIndent("", "  ")
		return enc.Encode(struct {
			*server.Status
			Operators []server.OperatorStats `json:"operators,omitempty"`
			Disk      *server.DiskUsage      `json:"disk,omitempty"`
			Waits     []server.Wait          `json:"waits,omitempty"`
		}{st, operators, disk, waits.Waits})
	}
	if err := printStatus(w, st, format, a.help.program); err != nil {
		return err
	}
	printWaits(w, datadir.SourceTimesIn(st), waits, unread)
	w = safetext.NewWriter(w)
	printBases(w, disk, a.help.program)
	if unavailable != nil {
		_, err := fmt.Fprintf(w, "\noperators are not shown: %v\n", unavailable)
		return err
	}
	fmt.Fprintln(w)
	printHotKeys(w, operators)
	if err := printOperators(w, operators, a.internals); err != nil {
		return err
	}
	return printCosts(w, backend.CostsOf(operators))
}

// printStatus prints a table or CSV.
func printStatus(w io.Writer, st *server.Status, format, program string) error {
	if format == FormatTable {
		w = safetext.NewWriter(w)
		ready := "ready"
		if !st.Ready {
			ready = "not ready: " + strings.Join(st.Reasons, "; ")
		}
		if st.Paused {
			ready += "; paused until " + program + " resume"
		}
		fmt.Fprintf(w, "pipeline %s  pid %d  up %s  epoch %d  committed txid %d  in flight %d\n%s\n",
			st.Pipeline, st.PID, time.Duration(st.Uptime*float64(time.Second)).Round(time.Second), st.Epoch, st.Committed, len(st.InFlight), ready)
		if e := st.LastError; e != nil {
			fmt.Fprintf(w, "last error (%s, %s, since %s): %s\n", e.Kind, e.Code, e.Since.Format(time.RFC3339), e.Message)
		}
		if warning := st.File.Warning(); warning != "" {
			fmt.Fprintf(w, "warning: %s\n", warning)
		}
		if st.File != nil && st.File.Error != nil {
			fmt.Fprintf(w, "last reload: %s\n", st.File.Error.Message)
		}
		if st.Cluster != nil {
			printCluster(w, st.Cluster)
		} else if st.Role != "" {
			fmt.Fprintf(w, "role: %s\n", st.Role)
		}
		for _, m := range st.Mirrors {
			fmt.Fprintf(w, "%s: written up to txid %d\n", m.Name, m.Txid)
			if e := m.Error; e != nil {
				fmt.Fprintf(w, "  not up to date (%s, since %s): %s", e.Code, e.Since.Format(time.RFC3339), e.Message)
				if e.Remedy != "" {
					fmt.Fprintf(w, " (%s)", e.Remedy)
				}
				fmt.Fprintln(w)
			}
		}
	}
	if format == FormatTable {
		for _, slow := range st.Slow {
			fmt.Fprintf(w, "slow: %s\n", slow.Message)
		}
		for _, v := range st.FailedViews {
			fmt.Fprintln(w, failedViewText(v))
		}
		for _, h := range st.Histories {
			fmt.Fprintln(w, h.Name, plan.Mark{Kind: plan.MarkKind(h.Kind), Txid: h.Txid, Time: h.Since})
		}
		for _, r := range st.Rejected {
			fmt.Fprintf(w, "rejected by this run: %s\n", rejectionsText(r))
		}
		for _, warning := range st.Warnings {
			if !isStall(st, warning) { // those are printed with the results that wait
				fmt.Fprintf(w, "warning: %s\n", warning)
			}
		}
		for _, cause := range st.Drift {
			fmt.Fprintf(w, "warning: %s; %s\n", cause, receiver.RemedyDrift)
		}
		for _, k := range st.Sinks {
			fmt.Fprintf(w, "sink %s: %d records up to txid %d (%s)\n", k.Name, k.Records, k.Txid, k.Target)
			if k.Waiting > 0 {
				fmt.Fprintf(w, "  %d of them wait for its next commit, since %s\n", k.Waiting, k.WaitingSince.Format(time.RFC3339))
			}
		}
	}
	if format == FormatTable && st.Savepoints != nil {
		printSavepointStatus(w, st.Savepoints)
	}
	if format == FormatTable && st.Postgres != nil {
		printSessions(w, st.Postgres)
	}
	if l := st.Ledger; format == FormatTable && l != nil {
		fmt.Fprintf(w, "ledger from txid %d on: %s bytes\n", l.First, phrase.Int(l.Bytes))
		if l.ReplayFrom > 0 {
			age := max(time.Since(l.ReplaySince), 0).Round(time.Second)
			fmt.Fprintf(w, "  a replay reaches back %s, to txid %d (%s)\n", age, l.ReplayFrom, l.ReplaySince.Format(time.RFC3339))
		}
		if l.HeldFor != "" {
			fmt.Fprintf(w, "  retention limit exceeded for savepoint %s\n", l.HeldFor)
		}
	}
	var table [][]value.Value
	var times []*server.PartitionTime
	for _, s := range st.Partitions {
		times = append(times, s.EventTime)
		note := s.Error
		if note == "" && s.LogEnd > s.End && s.End >= 0 {
			note = fmt.Sprintf("held back by an open transaction: the log ends at %d", s.LogEnd)
		}
		table = append(table, []value.Value{
			value.StringOf(s.Source), value.StringOf(s.Topic), value.IntOf(int64(s.Partition)),
			known(s.Committed), known(s.End), known(s.Lag), noted(note),
		})
	}
	return printPartitions(w, format, statusColumns, table, st.Databases, times)
}

func printSavepointStatus(w io.Writer, s *server.SavepointStatus) {
	last := "none yet"
	if s.Name != "" {
		last = fmt.Sprintf("last %s, %s bytes", s.Name, phrase.Int(s.Bytes))
	}
	fmt.Fprintf(w, "savepoints in %s: %s\n", s.Place, last)
	if e := s.Error; e != nil {
		fmt.Fprintf(w, "  one is due and can't be made (%s, since %s): %s", e.Code, e.Since.Format(time.RFC3339), e.Message)
		if e.Remedy != "" {
			fmt.Fprintf(w, " (%s)", e.Remedy)
		}
		fmt.Fprintln(w)
	}
}

func versionCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  NoArgs,
		RunE: func(*cobra.Command, []string) error {
			_, err := fmt.Fprintf(a.out, "tridentd %s %s %s/%s\n", backend.Version(), runtime.Version(), runtime.GOOS, runtime.GOARCH)
			return err
		},
	}
}
