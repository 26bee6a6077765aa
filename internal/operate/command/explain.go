package command

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/keytext"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/internal/runtime/inbox"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/state"
)

func explainCommand(a *app) *cobra.Command {
	var data, format string
	var from, before uint64
	var q server.ExplainQuery
	cmd := &cobra.Command{
		Use:   a.help.usage("explain", "NAME KEY..."),
		Short: "Show the batches that changed one row",
		Long: "explain lists the batches that changed one row of a view or a state, newest first, with the row before and after each\n" +
			"and the offset ranges that it read. Pass one KEY for each key column. It reads the ledger's kept changes if\n" +
			"there are any, and otherwise replays the batches since the nearest savepoint or base snapshot.",
		Example: exampleLines(
			a.help.example("explain", "shop.sql", "revenue ann"),
			"  "+a.help.program+" explain --server https://orders:8642 revenue DE --limit 5",
		),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch err := CheckFormat(format); {
			case err != nil:
				return err
			case q.Limit < 1 || q.Limit > server.MaxLimit:
				return cmdline.UsageErrorf("--limit %d: it must be from 1 to %d", q.Limit, server.MaxLimit)
			case q.Timeout <= 0:
				return cmdline.UsageErrorf("--timeout %s: it must be positive", q.Timeout)
			}
			q.From = batch.Txid(from)
			q.Before = batch.Txid(before)
			q.Text = format == FormatTable
			x, err := a.explain(keytext.With(cmd.Context(), keytext.Printed), args, data, q)
			if err != nil {
				return err
			}
			return a.printExplanation(&x, format)
		},
	}
	a.dataFlag(cmd, &data)
	FormatFlag(cmd, &format)
	cmd.Flags().Uint64Var(&from, "from", 0, "first txid to examine (default: at least the last 1,000 batches)")
	cmd.Flags().Uint64Var(&before, "before", 0, "show only the changes of earlier txids than this one")
	cmd.Flags().IntVar(&q.Limit, "limit", 20, "how many of the newest changes to show")
	cmd.Flags().DurationVar(&q.Timeout, "timeout", server.DefaultExplainTimeout,
		"stop the search after this time, and show what it found")
	return cmd
}

func (c *catalog) explain(
	ctx context.Context, args []string, data string, q server.ExplainQuery,
) (x server.Explanation, err error) {
	var t *datadir.Target
	if c.client == nil {
		if t, args, err = c.resolve(args, data); err != nil {
			return x, err
		}
		if err := c.checkReplay(t); err != nil {
			return x, err
		}
	}
	if len(args) == 0 {
		return x, cmdline.UsageErrorf("name a table, a view or a state, and the key of a row")
	}
	q.State, q.Keys = args[0], args[1:]
	if t == nil {
		return c.client.Explain(ctx, q)
	}
	limitMemory(t)
	return datadir.Explain(ctx, t, q)
}

var rowChangeColumns = []state.Column{
	{Name: "txid", Type: "int"},
	{Name: "committed", Type: "timestamp"},
	{Name: "op", Type: "string"},
	{Name: "before", Type: "string"},
	{Name: "after", Type: "string"},
	{Name: "ranges", Type: "string"},
}

// printExplanation prints the changes as the result, and what they cover as a note.
func (c console) printExplanation(x *server.Explanation, format string) error {
	if format == FormatJSON {
		enc := json.NewEncoder(c.out)
		enc.SetIndent("", "  ")
		return enc.Encode(x)
	}
	var table [][]value.Value
	for _, change := range x.Changes {
		var ranges []string
		for _, r := range change.Ranges {
			from := fmt.Sprintf("%s-%d", r.Topic, r.Partition)
			if format == FormatTable && inbox.IsIdentity(r.TopicID) {
				from = r.Source
			}
			ranges = append(ranges, fmt.Sprintf("%s [%d,%d)", from, r.Start, r.End))
		}
		const shown = 3
		if more := len(ranges) - shown; format == FormatTable && more > 0 {
			ranges = append(ranges[:shown], fmt.Sprintf("and %d more", more))
		}
		table = append(table, []value.Value{
			value.IntOf(int64(change.Txid)), value.TimeOf(change.Committed.UnixMilli() * 1e6), value.StringOf(change.Op),
			noted(cellsText(x, change.Before)), noted(cellsText(x, change.After)),
			noted(strings.Join(ranges, ", ")),
		})
	}
	if err := printRows(NewPrinter(format, c.out), rowChangeColumns, table); err != nil {
		return err
	}
	now, how := "no row", "replayed"
	if x.Current != nil {
		now = cellsText(x, x.Current)
	}
	if x.Method == "changes" {
		how = "kept changes"
	}
	if x.Begins != "" {
		fmt.Fprintln(c.err, x.Begins)
	}
	if x.From > x.To {
		fmt.Fprintf(c.err, "no batch has committed since txid %d; at txid %d: %s\n", x.To, x.Txid, now)
		return nil
	}
	fmt.Fprintf(c.err, "%s in txids %d to %d (%s); at txid %d: %s\n",
		phrase.Count(int64(x.Total), "change", "changes"), x.From, x.To, how, x.Txid, now)
	if x.Older > 0 && len(x.Changes) > 0 {
		fmt.Fprintf(c.err, "to see %s, pass --from %d --before %d, or raise --limit\n",
			phrase.Count(int64(x.Older), "older change", "older changes"), x.From, x.Changes[len(x.Changes)-1].Txid)
	}
	if x.To < x.Txid {
		fmt.Fprintf(c.err, "txids after %d were not examined: --timeout ended the search, or the pipeline changed\n", x.To)
	}
	return nil
}

// cellsText shows the values of a row in one line: as JSON, or as psql shows them if they have SQL types.
func cellsText(x *server.Explanation, cells server.Cells) string {
	var all []string
	for i, cell := range cells[:min(len(cells), len(x.Columns))] {
		var text *string
		if x.SQLTypes != nil && json.Unmarshal(cell, &text) == nil && text != nil {
			cell = []byte(*text)
		}
		all = append(all, x.Columns[i].Name+"="+string(cell))
	}
	if x.SQLTypes != nil {
		return strings.Join(all, ", ")
	}
	return strings.Join(all, " ")
}
