package command

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/sink/deadletter"
	"github.com/tridentd/tridentd/state"
)

// letterFlags are the settings of deadletters.
type letterFlags struct {
	letterFilter
	data, format string
	reinject     bool
	reread       bool
	rereadOnly   bool
	into         string
	yes          bool
}

// letterFilter selects dead letters. Empty fields and a negative partition match everything.
type letterFilter struct {
	txid, from, to uint64
	source, topic  string
	partition      int32
	kind           string
	step, cause    string // substrings
}

func (f *letterFilter) takes(l *deadletter.Letter) bool {
	t := uint64(l.Txid)
	return (f.txid == 0 || t == f.txid) && t >= f.from && (f.to == 0 || t <= f.to) &&
		(f.source == "" || l.Partition.Source == f.source) && (f.topic == "" || l.Partition.Topic == f.topic) &&
		(f.partition < 0 || l.Partition.Number == f.partition) && (f.kind == "" || l.Kind == f.kind) &&
		strings.Contains(l.Step, f.step) && strings.Contains(l.Cause, f.cause)
}

func deadLettersCommand(a *app) *cobra.Command {
	var f letterFlags
	cmd := &cobra.Command{
		Use:   a.help.usage("deadletters"),
		Short: "List a pipeline's dead letters, or reinject their records",
		Long: "deadletters prints this pipeline's entries in its dead-letter queue (" +
			a.help.choose("dead_letters", "engine.DeadLetters") + "), ordered by txid, source, topic,\n" +
			"partition and offset. It works whether or not the pipeline is running.\n\n" +
			"--reinject produces the listed records, unchanged, to their original topics and partitions, or with --into to\n" +
			"another topic. Delivery is at least once: after a partial failure, the next call resends them all. The dead letters\n" +
			"are not deleted. A reinjected record passes through all streams of its source, even those that already processed it.\n\n" +
			"The dead letter of a later step, such as an updater, has only the location of its record. --reread reads that record\n" +
			"from the source, and names the states that may count it a second time.",
		Example: exampleLines(
			a.help.example("deadletters", "orders.sql", "--cause timestamp --format json"),
			a.help.example("deadletters", "orders.sql", "--from 120 --step decode --reinject --yes"),
		),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := f.check(cmd.Flags().Changed("partition")); err != nil {
				return err
			}
			if a.client != nil {
				if err := noArguments(args); err != nil {
					return err
				}
				return f.listRemote(cmd.Context(), a.console, a.client)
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
	cmd.Flags().Uint64Var(&f.txid, "txid", 0, "only dead letters of this txid")
	cmd.Flags().Uint64Var(&f.from, "from", 0, "only dead letters of this txid and later ones")
	cmd.Flags().Uint64Var(&f.to, "to", 0, "only dead letters of this txid and earlier ones")
	cmd.Flags().StringVar(&f.source, "source", "", "only this source")
	cmd.Flags().StringVar(&f.topic, "topic", "", "only this topic, or file")
	cmd.Flags().Int32Var(&f.partition, "partition", -1, "only this partition")
	cmd.Flags().StringVar(&f.kind, "kind", "", "only this kind: bad, late or future")
	cmd.Flags().StringVar(&f.step, "step", "", "only dead letters whose step contains this text")
	cmd.Flags().StringVar(&f.cause, "cause", "", "only dead letters whose cause contains this text")
	cmd.Flags().BoolVar(&f.reinject, "reinject", false, "produce the records to their original partitions, at least once")
	cmd.Flags().BoolVar(&f.reread, "reread", false, "with --reinject: read the records that letters lack from the source")
	cmd.Flags().BoolVar(&f.rereadOnly, "reread-only", false, "like --reread, but send only those records")
	cmd.Flags().StringVar(&f.into, "into", "", "with --reinject: produce to this topic in the source's cluster")
	cmd.Flags().BoolVar(&f.yes, "yes", false, "with --reinject: do not ask for confirmation")
	return cmd
}

func (f *letterFlags) check(partitioned bool) error {
	if err := CheckFormat(f.format); err != nil {
		return err
	}
	switch {
	case partitioned && f.partition < 0:
		return cmdline.UsageErrorf("--partition %d is negative", f.partition)
	case f.kind != "" && !slices.Contains([]string{deadletter.Bad, deadletter.Late, deadletter.Future}, f.kind):
		return cmdline.UsageErrorf("--kind %q: expected bad, late or future", f.kind)
	case f.to != 0 && f.from > f.to:
		return cmdline.UsageErrorf("--from %d is above --to %d", f.from, f.to)
	case (f.reread || f.rereadOnly) && !f.reinject:
		return cmdline.UsageErrorf("--reread and --reread-only require --reinject")
	case f.into != "" && !f.reinject:
		return cmdline.UsageErrorf("--into requires --reinject")
	}
	return nil
}

func (f *letterFlags) run(ctx context.Context, c console, t *datadir.Target) error {
	pl := t.Plan
	switch {
	case pl.DeadLetters == nil:
		return cmdline.UsageErrorf("pipeline %s has no dead letters: dead_letters is not configured; "+
			"%s lists the rows that were skipped", pl.Name, cmdline.Query.For("_rejected"))
	case pl.DeadLetters.Read == nil:
		return cmdline.UsageErrorf("pipeline %s: its dead-letter destination can't be read (it has no ReadLetters)", pl.Name)
	}
	var all []*deadletter.Letter
	err := pl.DeadLetters.Read(ctx, plan.Env{Logger: hclog.NewNullLogger()}, func(l *deadletter.Letter) error {
		if f.takes(l) {
			all = append(all, l)
		}
		return nil
	})
	if err != nil {
		return err
	}
	if err := printLetters(c.out, all, f.format, pl.Outline, pl.DatabaseTables()); err != nil || !f.reinject {
		return err
	}
	return f.reinjectLetters(ctx, c, t, all)
}

var letterColumns = []state.Column{
	{Name: "txid", Type: "int"},
	{Name: "kind", Type: "string"},
	{Name: "source", Type: "string"},
	{Name: "topic", Type: "string"},
	{Name: "partition", Type: "int"},
	{Name: "offset", Type: "int"},
	{Name: "timestamp", Type: "string"},
	{Name: "step", Type: "string"},
	{Name: "cause", Type: "string"},
	{Name: "key", Type: "string"},
	{Name: "value", Type: "string"},
}

func sortLetters(all []*deadletter.Letter) {
	slices.SortStableFunc(all, func(a, b *deadletter.Letter) int {
		return cmp.Or(cmp.Compare(a.Txid, b.Txid), a.Partition.Compare(b.Partition), cmp.Compare(a.Offset, b.Offset))
	})
}

// printLetters prints dead letters. A table uses the words of o, which may be nil.
func printLetters(w io.Writer, all []*deadletter.Letter, format string, o *plan.Outline, tables databaseTables) error {
	sortLetters(all)
	if format == FormatJSON {
		return printLetterObjects(w, all)
	}
	var table [][]value.Value
	for _, l := range all {
		at := value.NullValue()
		if l.Timestamp != 0 {
			at = value.StringOf(deadletter.TimeText(l.Timestamp))
		}
		source := l.Partition.Source
		partition := value.IntOf(int64(l.Partition.Number))
		offset := value.IntOf(l.Offset)
		if format == FormatTable && o.IsStage(l.Partition) {
			source = o.Label(source)
			partition = value.NullValue()
			offset = value.NullValue()
		}
		table = append(table, []value.Value{
			value.IntOf(int64(l.Txid)), value.StringOf(l.Kind), value.StringOf(source), value.StringOf(l.Partition.Topic),
			partition, offset, at, value.StringOf(l.Step), value.StringOf(l.Cause), shown(l.Key), shown(l.Value),
		})
	}
	return tables.printRows(newStatePrinter(format, w), letterColumns, table)
}

// printLetterObjects prints dead letters in their file format, which includes headers.
func printLetterObjects(w io.Writer, all []*deadletter.Letter) error {
	var b []byte
	b = append(b, '[')
	for i, l := range all {
		if i > 0 {
			b = append(b, ',')
		}
		b = l.AppendJSON(append(b, "\n  "...))
	}
	if len(all) > 0 {
		b = append(b, '\n')
	}
	_, err := w.Write(append(b, "]\n"...))
	return err
}

// resending holds the records to reinject through one source.
type resending struct {
	source  *plan.Source
	records []emitter.Resent
}

// planResending groups the records of dead letters by source, without duplicates. It counts the letters that hold a row
// instead of a record, and those that no source can send.
func planResending(pl *plan.Plan, all []*deadletter.Letter, into string) (out []resending, rows, unsent int) {
	type place struct {
		batch.Partition
		offset int64
	}
	seen := map[place]bool{}
	for _, l := range all {
		at := place{l.Partition, l.Offset}
		i := slices.IndexFunc(pl.Sources, func(s *plan.Source) bool { return s.ID == l.Partition.Source })
		switch {
		case l.Row():
			rows++
			continue
		case i < 0 || pl.Sources[i].Resend == nil:
			unsent++
			continue
		case seen[at]:
			continue
		}
		seen[at] = true
		r := emitter.Resent{
			Topic: l.Partition.Topic, Partition: l.Partition.Number,
			Record: batch.Record{Timestamp: l.Timestamp, Key: l.Key, Value: l.Value, Headers: l.Headers},
		}
		if into != "" {
			r.Topic, r.Partition = into, -1
		}
		j := slices.IndexFunc(out, func(x resending) bool { return x.source == pl.Sources[i] })
		if j < 0 {
			j = len(out)
			out = append(out, resending{source: pl.Sources[i]})
		}
		out[j].records = append(out[j].records, r)
	}
	return out, rows, unsent
}

func (f *letterFlags) send(ctx context.Context, c console, pl *plan.Plan, all []*deadletter.Letter) error {
	out, rows, unsent := planResending(pl, all, f.into)
	if rows > 0 {
		fmt.Fprintf(c.err, "%s left out: they hold intermediate rows, not source records\n", phrase.Count(int64(rows), "letter is", "letters are"))
	}
	if unsent > 0 {
		fmt.Fprintf(c.err, "%s left out: the pipeline has no such source, or nothing can be sent to it\n", phrase.Count(int64(unsent), "letter is", "letters are"))
	}
	if len(out) == 0 {
		fmt.Fprintln(c.err, "nothing to send")
		return nil
	}
	for _, s := range out {
		by := map[string]int64{}
		for i := range s.records {
			by[s.records[i].Topic]++
		}
		for _, topic := range slices.Sorted(maps.Keys(by)) {
			fmt.Fprintf(c.err, "source %s: %s to topic %s\n", s.source.ID, phrase.Records(by[topic]), topic)
		}
	}
	if err := c.confirm(f.yes, "Send them?"); err != nil {
		return err
	}
	total := 0
	for _, s := range out {
		n, err := s.source.Resend(ctx, plan.Env{Logger: hclog.NewNullLogger()}, s.records)
		total += n
		if err != nil {
			return fmt.Errorf("%s sent, the outcome of the others is unknown; another call sends all of them again: %w", phrase.Count(int64(total), "record was", "records were"), err)
		}
	}
	fmt.Fprintf(c.err, "%s sent; another call sends them again\n", phrase.Count(int64(total), "record was", "records were"))
	return nil
}
