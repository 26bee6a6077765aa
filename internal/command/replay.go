package command

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/admin"
	"github.com/tridentd/tridentd/internal/humanize"
	"github.com/tridentd/tridentd/internal/usage"
	"github.com/tridentd/tridentd/replay"
)

// replayFlags are the settings of replay.
type replayFlags struct {
	anyPlan  bool
	data     string
	from, to uint64
	verify   bool
	follow   bool // --until-different
	into     string
	dump     uint64
	format   string
	procs    int
	logLevel string
}

func replayCommand(a *app) *cobra.Command {
	var f replayFlags
	cmd := &cobra.Command{
		Use:   "replay FILE",
		Short: "Run the recorded batches again, and compare",
		Long: "replay runs the batches of the ledger again, over the same offset ranges, in a store of its own, and compares the input,\n" +
			"what each batch changed, and the final states. It reads a store at rest, or a copy that the running daemon makes in a moment.\n" +
			"With --until-different it then goes on with what the running pipeline commits, until a batch comes out otherwise, the\n" +
			"pipeline ends, or Ctrl-C. With --into the replayed store stays: a data directory with states, offsets and ledger as of\n" +
			"txid --to. With --dump it prints the records that one batch read and what it wrote: from the changes that were kept\n" +
			"(`ledger: {changes: keep}`), or it runs the batches up to it again.\n" +
			"Exit code 3: a batch came out otherwise; 1: the input can't be read again as it was.",
		Example: "  tridentd replay flights.yaml --verify\n  tridentd replay flights.yaml --dump 3 --format json\n" +
			"  tridentd replay flights.yaml --to 3 --into other-data",
		RunE: func(cmd *cobra.Command, args []string) error {
			t, err := a.target(args, f.data)
			if err != nil {
				return err
			}
			return f.replay(cmd.Context(), a.console, t)
		},
	}
	dataFlag(cmd, &f.data)
	cmd.Flags().BoolVar(&f.verify, "verify", false, "compare, and throw the replayed store away")
	cmd.Flags().BoolVar(&f.follow, "until-different", false, "compare, and go on with what the running pipeline commits until a batch differs")
	cmd.Flags().Uint64Var(&f.dump, "dump", 0, "print the input and the writes of this txid")
	cmd.Flags().StringVar(&f.format, "format", FormatTable, "of --dump: table, json or csv")
	cmd.Flags().StringVar(&f.into, "into", "", "keep the replayed store: the directory below which the pipeline's data directory is made")
	cmd.Flags().Uint64Var(&f.from, "from", 1, "first txid to compare; those before are run unseen")
	cmd.Flags().Uint64Var(&f.to, "to", 0, "last txid (default: the last committed)")
	cmd.Flags().BoolVar(&f.anyPlan, "any-plan", false, "run what another plan has made, too, back to the last migration: the first difference is what the change of the pipeline alters")
	cmd.Flags().IntVar(&f.procs, "procs", 0, "how many partitions and shards are worked on at once (default: twice GOMAXPROCS); no result depends on it")
	cmd.Flags().StringVar(&f.logLevel, "log-level", "warn", "trace, debug, info, warn or error")
	return cmd
}

func (f *replayFlags) check() error {
	modes := 0
	for _, set := range []bool{f.verify, f.follow, f.into != "", f.dump != 0} {
		if set {
			modes++
		}
	}
	switch {
	case modes != 1:
		return usage.Errorf("say what the replay is for: --verify, --until-different, --into DIR, or --dump TXID")
	case f.follow && f.to != 0:
		return usage.Errorf("--until-different has no end: leave --to out")
	case f.dump != 0 && (f.from != 1 || f.to != 0):
		return usage.Errorf("--dump prints one batch: leave --from and --to out")
	case f.dump == 0 && f.format != FormatTable:
		return usage.Errorf("--format is for --dump")
	case f.to != 0 && f.to < f.from:
		return usage.Errorf("--to %d is below --from %d", f.to, f.from)
	case f.procs < 0:
		return usage.Errorf("--procs %d is negative", f.procs)
	case hclog.LevelFromString(f.logLevel) == hclog.NoLevel:
		return usage.Errorf("--log-level %q: it is trace, debug, info, warn or error", f.logLevel)
	}
	return CheckFormat(f.format)
}

func (f *replayFlags) replay(ctx context.Context, c console, t *admin.Target) (err error) {
	if err := f.check(); err != nil {
		return err
	}
	limitMemory(t)
	o := admin.ReplayOptions{
		From: batch.Txid(f.from), To: batch.Txid(f.to), Procs: f.procs, AnyPlan: f.anyPlan, Progress: c.watchReplay,
		Logger: hclog.New(&hclog.LoggerOptions{Name: "tridentd", Level: hclog.LevelFromString(f.logLevel), Output: c.err}),
	}
	var rep replay.Report
	switch {
	case f.dump != 0:
		return dump(ctx, c.out, f.format, t, batch.Txid(f.dump), o)
	case f.follow:
		ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
		defer stop()
		rep, err = admin.Follow(ctx, t, o)
	case f.into != "":
		rep, err = admin.ReplayInto(ctx, t, f.into, o)
	default:
		rep, err = admin.Verify(ctx, t, o)
	}
	if err != nil {
		return err
	}
	fmt.Fprintln(c.out, replayLine(rep))
	if f.follow && rep.Behind != nil {
		return batch.NewError(batch.Permanent, batch.CodePlanChanged, "replay",
			fmt.Errorf("the batches from txid %d on were made by another pipeline than this, and weren't compared", rep.Behind.Txid),
			"follow them with the pipeline that made them")
	}
	return nil
}

func replayLine(rep replay.Report) string {
	if rep.Batches == 0 {
		return "0 batches: nothing was run again, and so nothing is proved"
	}
	changes := "changes"
	switch {
	case rep.Kept > 0 && rep.Kept == rep.Batches:
		changes += " (key by key)"
	case rep.Kept > 0:
		changes += fmt.Sprintf(" (of %s batches key by key)", humanize.Int(rep.Kept))
	}
	what := "input and " + changes
	if rep.States {
		what = "input, " + changes + " and final state"
	}
	rate := int64(float64(rep.Records) / max(rep.Took.Seconds(), 1e-3))
	how := "byte for byte"
	if rep.Reworded > 0 || rep.TextDiffers {
		how = "except for the text of rejected rows"
	}
	line := fmt.Sprintf("%s batches, %s records: %s equal (%s), %s records/s",
		humanize.Int(rep.Batches), humanize.Int(rep.Records), what, how, humanize.Int(rate))
	if rep.Reworded > 0 {
		line += fmt.Sprintf("\n%s batches were recorded under semantics version 1, whose digests include error messages that "+
			"have changed since: any dead letters of these were compared by count only", humanize.Int(rep.Reworded))
	}
	return line
}
