package command

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/replay"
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
	least    int64 // --min-batches
	logLevel string
	words    *plan.Outline // see catalog.words
}

func replayCommand(a *app) *cobra.Command {
	var f replayFlags
	cmd := &cobra.Command{
		Use:   a.help.usage("replay"),
		Short: "Rerun the recorded batches and compare the results",
		Long: "replay reruns the ledger's batches over the same offset ranges in a separate store. It compares the input, each\n" +
			"batch's changes, and the final states. It reads the store of a stopped pipeline, or a checkpoint of a running one.\n\n" +
			"--until-different then follows the running pipeline until a batch differs, the pipeline stops, or Ctrl-C.\n" +
			"--into keeps the replayed store, as a data directory with the states, offsets and ledger as of txid --to.\n" +
			"--dump prints one batch's input records and writes. It uses the kept changes (" +
			a.help.choose("the setting ledger.changes", "see engine.Ledger") + ") if there\n" +
			"are any, and otherwise reruns the batches up to that one.\n\n" +
			"The exit status is 3 if a batch differs, and 1 if the original input can no longer be read.",
		Example: exampleLines(
			a.help.example("replay", "shop.sql", "--verify"),
			a.help.example("replay", "shop.sql", "--dump 3 --format json"),
			a.help.example("replay", "shop.sql", "--to 3 --into other-data"),
		),
		RunE: func(cmd *cobra.Command, args []string) error {
			t, err := a.target(args, f.data)
			if err != nil {
				return err
			}
			if err := a.checkReplay(t); err != nil {
				return err
			}
			f.words = a.words()
			return f.replay(cmd.Context(), a.console, t)
		},
	}
	a.dataFlag(cmd, &f.data)
	a.internalsFlag(cmd)
	cmd.Flags().BoolVar(&f.verify, "verify", false, "compare, then discard the replayed store")
	cmd.Flags().BoolVar(&f.follow, "until-different", false, "compare, then follow the running pipeline until a batch differs")
	cmd.Flags().Uint64Var(&f.dump, "dump", 0, "print the input and the writes of this txid")
	cmd.Flags().StringVar(&f.format, "format", FormatTable, "with --dump: table, json or csv")
	cmd.Flags().StringVar(&f.into, "into", "", "keep the replayed store, as the pipeline's data directory under this directory")
	cmd.Flags().Uint64Var(&f.from, "from", 1, "first txid to compare; earlier batches are only rerun")
	cmd.Flags().Uint64Var(&f.to, "to", 0, "last txid (default: the last committed)")
	cmd.Flags().Int64Var(&f.least, "min-batches", 0, "exit with status 1 unless this many batches were compared; directly after a migration there are none")
	cmd.Flags().BoolVar(&f.anyPlan, "any-plan", false, "also rerun batches of other plans, back to the last migration; the first difference shows the effect of the change")
	cmd.Flags().IntVar(&f.procs, "procs", 0, "how many partitions and shards are processed at once (default: twice GOMAXPROCS); no result depends on it")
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
		return cmdline.UsageErrorf("specify a mode: --verify, --until-different, --into DIR, or --dump TXID")
	case f.follow && f.to != 0:
		return cmdline.UsageErrorf("--until-different cannot be combined with --to")
	case f.dump != 0 && (f.from != 1 || f.to != 0):
		return cmdline.UsageErrorf("--dump prints one batch and cannot be combined with --from or --to")
	case f.dump == 0 && f.format != FormatTable:
		return cmdline.UsageErrorf("--format is for --dump")
	case f.to != 0 && f.to < f.from:
		return cmdline.UsageErrorf("--to %d is below --from %d", f.to, f.from)
	case f.least < 0 || f.least > 0 && f.dump != 0:
		return cmdline.UsageErrorf("--min-batches must not be negative, and cannot be combined with --dump")
	case f.procs < 0:
		return cmdline.UsageErrorf("--procs %d is negative", f.procs)
	case hclog.LevelFromString(f.logLevel) == hclog.NoLevel:
		return cmdline.UsageErrorf("--log-level %q: expected trace, debug, info, warn or error", f.logLevel)
	}
	return CheckFormat(f.format)
}

func (f *replayFlags) replay(ctx context.Context, c console, t *datadir.Target) (err error) {
	if err := f.check(); err != nil {
		return err
	}
	limitMemory(t)
	o := datadir.ReplayOptions{
		From: batch.Txid(f.from), To: batch.Txid(f.to), Procs: f.procs, AnyPlan: f.anyPlan, Progress: c.watchReplay,
		Logger: hclog.New(&hclog.LoggerOptions{Name: "tridentd", Level: hclog.LevelFromString(f.logLevel), Output: c.err}),
	}
	var rep replay.Report
	switch {
	case f.dump != 0:
		return f.dumpBatch(ctx, c.out, t, o)
	case f.follow:
		ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
		defer stop()
		rep, err = datadir.Follow(ctx, t, o)
	case f.into != "":
		rep, err = datadir.ReplayInto(ctx, t, f.into, o)
	default:
		rep, err = datadir.Verify(ctx, t, o)
	}
	if err != nil {
		return err
	}
	fmt.Fprintln(c.out, replayLine(rep))
	if rep.Batches < f.least {
		return fmt.Errorf("--min-batches is %d, but the replay has compared %d: verify again once the pipeline has committed more", f.least, rep.Batches)
	}
	if f.follow && rep.Behind != nil {
		return batch.NewError(batch.Permanent, batch.CodePlanChanged, "replay",
			fmt.Errorf("the batches from txid %d on were made by another pipeline than this, and weren't compared", rep.Behind.Txid),
			"follow them with the pipeline that made them")
	}
	return nil
}

func replayLine(rep replay.Report) string {
	if rep.Batches == 0 {
		return "0 batches: nothing was replayed, so nothing is verified"
	}
	changes := "changes"
	switch {
	case rep.Kept > 0 && rep.Kept == rep.Batches:
		changes += " (key by key)"
	case rep.Kept > 0:
		changes += fmt.Sprintf(" (of %s batches key by key)", phrase.Int(rep.Kept))
	}
	what := "input and " + changes
	if rep.States {
		what = "input, " + changes + " and final state"
	}
	rate := int64(float64(rep.Records) / max(rep.Took.Seconds(), 1e-3))
	how := "byte for byte"
	var except []string
	if rep.TextDiffers {
		except = append(except, "the text of rejected rows")
	}
	if rep.Adopted > 0 {
		except = append(except, "the changes of batches whose digests were adopted")
	}
	if rep.PrivateDiffers {
		except = append(except, "the layout of operators' private rows, which depends on the release and the memory limit")
	}
	if rep.KeptOutputs > 0 {
		except = append(except, "the output that sinks have kept")
	}
	if len(except) > 0 {
		how = "except for " + strings.Join(except, " and ")
	}
	line := fmt.Sprintf("%s batches, %s records: %s equal (%s), %s records/s",
		phrase.Int(rep.Batches), phrase.Int(rep.Records), what, how, phrase.Int(rate))
	if rep.Adopted > 0 {
		line += fmt.Sprintf("\n%s batches were recorded by an earlier release (semantics version 1 or 2), whose digests "+
			"this one cannot compute: their input and counts were compared, and their digests and chain were adopted",
			phrase.Int(rep.Adopted))
	}
	if rep.KeptOutputs > 0 {
		batches := fmt.Sprintf("txid %d", rep.LastKeptOutput)
		if rep.KeptOutputs > 1 {
			batches = fmt.Sprintf("%s batches up to %s", phrase.Int(rep.KeptOutputs), batches)
		}
		line += "\nin " + batches + ", sinks have kept the output of an earlier attempt (keep-output): " +
			"their digests were adopted from the ledger, which names the sinks and the offsets"
	}
	return line
}
