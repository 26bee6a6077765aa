package command

import (
	"context"
	"encoding/csv"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/safetext"
	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/internal/server"
)

// deleteFlags are the settings of state delete.
type deleteFlags struct {
	data, keys string
	yes        bool
	timeout    time.Duration
}

func stateDeleteCommand(a *app) *cobra.Command {
	var f deleteFlags
	cmd := &cobra.Command{
		Use:   a.help.usage("delete", "NAME [KEY...]"),
		Short: "Delete keys from a table, an updater or an aggregate",
		Long: "delete removes a key with its row and its timers. Each KEY is the value of one key column, in order. It is taken\n" +
			"literally, so add no quotes or escapes. A time needs an offset" +
			a.help.choose(", unless the pipeline is in SQL and its zone is UTC", "") + ".\n" +
			"The word null selects a null number, boolean or timestamp. A null in a text column cannot be deleted.\n\n" +
			"NAME is a table, an updater, or an aggregate of append-only input without windows" +
			a.help.choose(": in SQL, the view with the\nGROUP BY. The views, ", ".\nThe ") +
			"updating states and sinks downstream follow. A later record starts the key again.\n\n" +
			"The deletion is a batch in the ledger. If the pipeline is stopped, delete runs that batch, and reads no new input.",
		Example: exampleLines(
			a.help.example("state delete", "shop.sql", "revenue ann"),
			a.help.example("state delete", "shop.sql", "customers --keys erased.csv --yes"),
		),
		RunE: func(cmd *cobra.Command, args []string) error {
			return cmdline.UsageIfConfiguration(f.run(cmd.Context(), a, args))
		},
	}
	a.dataFlag(cmd, &f.data)
	cmd.Flags().StringVar(&f.keys, "keys", "", "CSV file without a header that has a key on each line, in place of KEY")
	cmd.Flags().BoolVar(&f.yes, "yes", false, "do not ask for confirmation")
	cmd.Flags().DurationVar(&f.timeout, "timeout", time.Minute, "how long to wait for the commit")
	return cmd
}

func (f *deleteFlags) run(ctx context.Context, a *app, args []string) (err error) {
	var t *datadir.Target
	if a.client == nil {
		if t, args, err = a.resolve(args, f.data); err != nil {
			return err
		}
	}
	keys, err := f.readKeys(args)
	if err != nil {
		return err
	}
	request := func(deleteKeys datadir.DeleteKeys) error {
		return f.request(ctx, a, deleteKeys.Within(f.timeout), args[0], keys)
	}
	if a.client != nil {
		return request(a.client.DeleteKeys)
	}
	return datadir.Deleting(ctx, t, request)
}

// readKeys returns the keys, given the arguments after the pipeline.
func (f *deleteFlags) readKeys(args []string) ([][]string, error) {
	hasKey, hasFile := len(args) > 1, f.keys != ""
	if len(args) == 0 || hasKey == hasFile {
		return nil, cmdline.UsageErrorf("expected after the pipeline: a name, and then either the values of one key or --keys")
	}
	if hasKey {
		return [][]string{args[1:]}, nil
	}
	text, err := os.ReadFile(f.keys)
	if err != nil {
		return nil, cmdline.UsageErrorf("--keys: %w", err)
	}
	keys, err := csv.NewReader(strings.NewReader(safetext.Decode(text))).ReadAll()
	if err != nil {
		return nil, cmdline.UsageErrorf("--keys %s: %w", f.keys, err)
	}
	return keys, nil
}

// request shows what would be deleted, and deletes it if the user agrees.
func (f *deleteFlags) request(ctx context.Context, a *app, deleteKeys datadir.DeleteKeys, name string, keys [][]string) error {
	preview, err := deleteKeys(ctx, name, server.KeyDeletion{Keys: keys, DryRun: true})
	if err != nil {
		return err
	}
	fmt.Fprintf(a.out, "keys with a row in %s: %d of %d\n", name, len(keys)-len(preview.Absent), len(keys))
	for _, key := range preview.Absent {
		fmt.Fprintf(a.out, "no row has the key %q\n", key)
	}
	if len(preview.Views) > 0 {
		fmt.Fprintf(a.out, "the same groups are also deleted for %s\n", phrase.And(preview.Views))
	}
	if err := a.confirm(f.yes, "Delete?"); err != nil {
		return err
	}
	result, err := deleteKeys(ctx, name, server.KeyDeletion{Keys: keys})
	if err == nil {
		fmt.Fprintf(a.out, "deleted as txid %d\n", result.Txid)
	}
	return err
}
