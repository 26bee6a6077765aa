package command

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/state"
)

// resetFlags are the settings of offsets reset.
type resetFlags struct {
	data, format  string
	to            string
	source, topic string
	partition     int32
	outOfRange    bool
	yes           bool
	timeout       time.Duration
}

func offsetsResetCommand(a *app) *cobra.Command {
	var f resetFlags
	cmd := &cobra.Command{
		Use:   a.help.usage("reset", "--to earliest|latest|TIME|OFFSET|group:NAME"),
		Short: "Move the offsets to skip or reprocess records",
		Long: "reset sets the offsets from which a stopped pipeline resumes. It first shows what each partition would skip or\n" +
			"reread. States are not changed, so reread records count again. The reset gets its own ledger entry.\n" +
			"Use it also when a pipeline cannot continue because retention deleted records, the log was truncated, or the topic\n" +
			"was recreated or has moved to another cluster: the new offsets refer to the partition as it is now.",
		Example: exampleLines(
			a.help.example("offsets reset", "shop.sql", "--to earliest"),
			a.help.example("offsets reset", "shop.sql", "--to 2026-01-01T00:00:00Z --topic orders"),
			a.help.example("offsets reset", "shop.sql", "--to 1200 --topic orders --partition 3 --yes"),
		),
		RunE: func(cmd *cobra.Command, args []string) error {
			o, err := f.options(cmd.Flags().Changed("partition"))
			if err != nil {
				return err
			}
			t, err := a.target(args, f.data)
			if err != nil {
				return err
			}
			return f.reset(cmd.Context(), a.console, t, o)
		},
	}
	a.dataFlag(cmd, &f.data)
	FormatFlag(cmd, &f.format)
	timeoutFlag(cmd, &f.timeout)
	cmd.Flags().StringVar(&f.to, "to", "", "earliest, latest, a time (RFC 3339), an offset, or group:NAME for the offsets of a consumer group")
	cmd.Flags().StringVar(&f.source, "source", "", "only this source")
	cmd.Flags().StringVar(&f.topic, "topic", "", "only this topic, or file")
	cmd.Flags().Int32Var(&f.partition, "partition", -1, "only this partition")
	cmd.Flags().BoolVar(&f.outOfRange, "out-of-range", false,
		"only partitions whose position the source no longer holds (with earliest: is before its start)")
	cmd.Flags().BoolVar(&f.yes, "yes", false, "don't ask")
	return cmd
}

// options validates and converts the flags. partitioned reports whether --partition was set.
func (f *resetFlags) options(partitioned bool) (o datadir.ResetOptions, err error) {
	o = datadir.ResetOptions{Source: f.source, Topic: f.topic, OutOfRange: f.outOfRange, Timeout: f.timeout}
	if err := CheckFormat(f.format); err != nil {
		return o, err
	}
	if partitioned {
		if f.partition < 0 {
			return o, cmdline.UsageErrorf("--partition %d is negative", f.partition)
		}
		o.Partition = &f.partition
	}
	o.To, err = parseResetTo(f.to)
	return o, err
}

func parseResetTo(s string) (datadir.ResetTo, error) {
	switch s {
	case "":
		return datadir.ResetTo{}, cmdline.UsageErrorf("specify where to resume: --to earliest, latest, a time or an offset")
	case "earliest":
		return datadir.ResetTo{Kind: datadir.Earliest}, nil
	case "latest":
		return datadir.ResetTo{Kind: datadir.Latest}, nil
	}
	if group, ok := strings.CutPrefix(s, "group:"); ok {
		if group == "" {
			return datadir.ResetTo{}, cmdline.UsageErrorf("--to group: needs the name of a consumer group, as in group:orders")
		}
		return datadir.ResetTo{Kind: datadir.AtGroup, Group: group}, nil
	}
	if n, err := strconv.ParseInt(s, 10, 64); err == nil && n >= 0 {
		return datadir.ResetTo{Kind: datadir.AtOffset, Offset: n}, nil
	}
	at, err := time.Parse(time.RFC3339Nano, s)
	if err != nil || at.UnixMilli() < 0 {
		return datadir.ResetTo{}, cmdline.UsageErrorf(
			"--to %q: expected earliest, latest, a time since 1970 like 2026-01-31T00:00:00Z, or an offset", s)
	}
	return datadir.ResetTo{Kind: datadir.AtTime, Time: at}, nil
}

// reset plans a reset, shows it, and applies it if the user agrees.
func (f *resetFlags) reset(ctx context.Context, c console, t *datadir.Target, o datadir.ResetOptions) error {
	r, err := datadir.PlanReset(ctx, t, o)
	if err != nil {
		return err
	}
	if err := printReset(c, f.format, r); err != nil {
		return err
	}
	if len(r.Moves) == 0 {
		fmt.Fprintln(c.err, "nothing to change: every partition is already at that offset")
		return nil
	}
	if o.To.Kind == datadir.AtGroup {
		fmt.Fprintln(c.err, "offsets that a mirror has translated can lag: the records between them and the true positions count twice")
	}
	if err := c.confirm(f.yes, "Set the positions?"); err != nil {
		return err
	}
	e, err := r.Apply(ctx)
	if err != nil {
		return err
	}
	fmt.Fprintf(c.err, "reset as txid %d; the next run continues from there, and updates the consumer group and ZooKeeper\n", e.Txid)
	return nil
}

var resetColumns = []state.Column{
	{Name: "source", Type: "string"},
	{Name: "topic", Type: "string"},
	{Name: "partition", Type: "int"},
	{Name: "from", Type: "int"},
	{Name: "to", Type: "int"},
	{Name: "skipped", Type: "int"},
	{Name: "read_again", Type: "int"},
	{Name: "note", Type: "string"},
}

func printReset(c console, format string, r *datadir.Reset) error {
	var table [][]value.Value
	var skipped, again, assumed int64
	for _, m := range r.Moves {
		skipped, again = skipped+m.Skipped, again+m.Again
		assumed += m.Assumed
		table = append(table, []value.Value{
			value.StringOf(m.Source), value.StringOf(m.Topic), value.IntOf(int64(m.Number)),
			value.IntOf(m.From), value.IntOf(m.To), value.IntOf(m.Skipped), value.IntOf(m.Again), noted(m.Note),
		})
	}
	if err := printRows(NewPrinter(format, c.out), resetColumns, table); err != nil {
		return err
	}
	if skipped > 0 {
		fmt.Fprintf(c.err, "%s would be skipped: they never count\n", phrase.Records(skipped))
	}
	if assumed > 0 {
		fmt.Fprintf(c.err, "%s of the new topics would not be read: they must be copies of processed ones\n", phrase.Records(assumed))
	}
	if again > 0 {
		fmt.Fprintf(c.err, "%s would be read, and count again if they have counted before\n", phrase.Records(again))
	}
	return nil
}
