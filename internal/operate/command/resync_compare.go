package command

import (
	"context"
	"fmt"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/safetext"
	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/internal/server"
)

// compareTables is resync --dry-run for a running daemon.
func (c console) compareTables(ctx context.Context, client *server.Client, tables []string) error {
	all, err := client.CompareTables(ctx, tables)
	if err != nil {
		return cmdline.UsageIfConfiguration(err)
	}
	return c.printComparisons(all, "run the command without --dry-run to repair that")
}

// compareStopped is resync --dry-run for a stopped pipeline.
func (a *app) compareStopped(ctx context.Context, args []string, data string) error {
	t, tables, err := a.resolve(args, data)
	if err != nil {
		return err
	}
	all, err := datadir.CompareTables(ctx, t, tables)
	if err != nil {
		return err
	}
	return a.printComparisons(all, "the pipeline is stopped, so that includes the changes which its next run will apply")
}

// printComparisons fails with the given advice if any row differs.
func (c console) printComparisons(all []server.TableComparison, advice string) error {
	w := safetext.NewWriter(c.out)
	var total int64
	for _, t := range all {
		differing := t.Missing + t.Extra + t.Changed
		total += differing
		fmt.Fprintf(w, "%s at txid %d: %d equal, %d missing, %d extra, %d changed\n", t.Source, t.Txid, t.Equal, t.Missing, t.Extra, t.Changed)
		for _, line := range t.Examples {
			fmt.Fprintf(w, "  %s\n", line)
		}
		if more := differing - int64(len(t.Examples)); more > 0 {
			fmt.Fprintf(w, "  and %d more\n", more)
		}
	}
	if total == 0 {
		return nil
	}
	return fmt.Errorf("%s from the database; %s", phrase.Count(total, "row differs", "rows differ"), advice)
}
