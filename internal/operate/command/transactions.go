package command

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/state"
)

// transactionFlags are the settings of transactions.
type transactionFlags struct {
	data, format string
	settle       bool
	yes          bool
	timeout      time.Duration
}

func transactionsCommand(a *app) *cobra.Command {
	var f transactionFlags
	cmd := &cobra.Command{
		Use:   a.help.usage("transactions"),
		Short: "List the transactions of a pipeline's Kafka sinks, and settle those left open",
		Long: "transactions lists the pipeline's transactions in the clusters of its Kafka sinks, including those of removed sinks.\n" +
			"An open transaction blocks consumers of its partitions that use isolation.level=read_committed.\n\n" +
			"The pipeline settles its sinks' transactions when it starts, and brokers abort an open one after its timeout.\n" +
			"--settle ends them now, for a retired pipeline or a removed sink: it aborts open transactions and completes commits\n" +
			"in progress. Nothing is lost, because the next start resends an aborted batch. --settle is refused while a process\n" +
			"runs the pipeline on this data directory; a process running elsewhere would only have to retry its batch.",
		Example: exampleLines(
			a.help.example("transactions", "orders.sql"),
			a.help.example("transactions", "orders.sql", "--settle --yes"),
		),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := CheckFormat(f.format); err != nil {
				return err
			}
			t, err := a.target(args, f.data)
			if err != nil {
				return err
			}
			return f.run(cmd.Context(), a.console, t)
		},
	}
	a.dataFlag(cmd, &f.data)
	FormatFlag(cmd, &f.format)
	timeoutFlag(cmd, &f.timeout)
	cmd.Flags().BoolVar(&f.settle, "settle", false, "end the open transactions")
	cmd.Flags().BoolVar(&f.yes, "yes", false, "with --settle: do not ask for confirmation")
	return cmd
}

// heldTransaction is a transaction with the cluster that holds it.
type heldTransaction struct {
	sink.Transaction
	in sink.Transactions
}

func (f *transactionFlags) run(ctx context.Context, c console, t *datadir.Target) error {
	pl := t.Plan
	if !slices.ContainsFunc(pl.Sinks, func(s *plan.Sink) bool { return s.Transactions != nil }) {
		return cmdline.UsageErrorf("pipeline %s has no sink with transactions on a server: only Kafka sinks have them", pl.Name)
	}
	if f.settle {
		unlock, err := t.Lock(ctx)
		if err != nil {
			return err
		}
		defer unlock() //nolint:errcheck // nothing was written
	}
	var all []heldTransaction
	for _, s := range pl.Sinks {
		if s.Transactions == nil {
			continue
		}
		in, err := s.Transactions()
		if err != nil {
			return fmt.Errorf("sink %s: %w", s.Name, err)
		}
		if in == nil {
			continue // the sink does not use transactions
		}
		defer in.Close()
		asking, cancel := context.WithTimeout(ctx, f.timeout)
		list, err := in.List(asking)
		cancel()
		if err != nil {
			return fmt.Errorf("sink %s: %w", s.Name, err)
		}
		for _, x := range list {
			// Sinks in one cluster list the same transactions.
			if !slices.ContainsFunc(all, func(o heldTransaction) bool {
				return o.ID == x.ID && o.Producer == x.Producer && o.Since.Equal(x.Since)
			}) {
				all = append(all, heldTransaction{x, in})
			}
		}
	}
	sorting.Stable(all, func(a, b heldTransaction) int { return strings.Compare(a.ID, b.ID) })
	if err := printTransactions(c.out, all, f.format); err != nil || !f.settle {
		return err
	}
	open := slices.DeleteFunc(all, func(x heldTransaction) bool { return !x.Open })
	if len(open) == 0 {
		fmt.Fprintln(c.err, "nothing to settle: none is open")
		return nil
	}
	if err := c.confirm(f.yes, fmt.Sprintf("Settle %s?", phrase.Count(int64(len(open)), "transaction", "transactions"))); err != nil {
		return err
	}
	for _, x := range open {
		asking, cancel := context.WithTimeout(ctx, f.timeout)
		err := x.in.Settle(asking, x.ID)
		cancel()
		if err != nil {
			return err
		}
		fmt.Fprintf(c.err, "%s is settled\n", x.ID)
	}
	return nil
}

var transactionColumns = []state.Column{
	{Name: "sink", Type: "string"},
	{Name: "transactional_id", Type: "string"},
	{Name: "state", Type: "string"},
	{Name: "open", Type: "bool"},
	{Name: "since", Type: "string"},
	{Name: "timeout", Type: "string"},
	{Name: "producer_id", Type: "int"},
	{Name: "producer_epoch", Type: "int"},
	{Name: "partitions", Type: "string"},
}

func printTransactions(w io.Writer, all []heldTransaction, format string) error {
	var table [][]value.Value
	for _, x := range all {
		since := value.NullValue()
		if !x.Since.IsZero() {
			since = value.StringOf(x.Since.Format(time.RFC3339Nano))
		}
		parts := make([]string, len(x.Partitions))
		for i, part := range x.Partitions {
			parts[i] = fmt.Sprintf("%s-%d", part.Topic, part.Number)
		}
		table = append(table, []value.Value{
			value.StringOf(x.Sink), value.StringOf(x.ID), value.StringOf(x.State), value.BoolOf(x.Open), since, value.StringOf(x.Timeout.String()),
			value.IntOf(x.Producer), value.IntOf(int64(x.Epoch)), value.StringOf(strings.Join(parts, " ")),
		})
	}
	return printRows(newStatePrinter(format, w), transactionColumns, table)
}
