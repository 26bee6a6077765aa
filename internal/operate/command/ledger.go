package command

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/internal/server"
)

func ledgerCommand(a *app) *cobra.Command {
	var data, format string
	var from, to uint64
	var filter ledgerFilter
	var txid uint64
	var follow, wide bool
	cmd := &cobra.Command{
		Use:   a.help.usage("ledger"),
		Short: "List the committed batches",
		Long: "ledger lists the committed batches: txid, commit time, record count, offset ranges, cumulative digest and duration.\n" +
			"--wide adds the other fields, except topic ids and per-partition times. --txid shows one complete entry. JSON and\n" +
			"CSV always have all fields; CSV has one line per range.",
		Example: exampleLines(
			a.help.example("ledger", "orders.sql", "--from 1200"),
			a.help.example("ledger", "orders.sql", "--txid 1234"),
			a.help.example("ledger", "orders.sql", "--offset orders-3:123456"),
			a.help.example("ledger", "orders.sql", "-f"),
		),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := CheckFormat(format); err != nil {
				return err
			}
			if to != 0 && to < from {
				return cmdline.UsageErrorf("--to %d is below --from %d", to, from)
			}
			if err := filter.Check(); err != nil {
				return err
			}
			one := cmd.Flags().Changed("txid")
			if one {
				switch {
				case follow || cmd.Flags().Changed("from") || to != 0 || filter.Set():
					return cmdline.UsageErrorf("--txid names one batch and cannot be combined with other filters")
				case txid == 0:
					return cmdline.UsageErrorf("--txid 0: the first batch is 1")
				}
				from, to = txid, txid
			}
			if follow && to != 0 {
				return cmdline.UsageErrorf("--follow cannot be combined with --to")
			}
			src, err := a.ledgerSource(args, data)
			if err != nil {
				return err
			}
			p := newLedgerPrinter(format, a.out, wide, one)
			first, shown := batch.Txid(0), false
			last := batch.Txid(max(from, 1)) - 1
			emit := func(e server.LedgerEntry) error {
				last = e.Txid
				if first == 0 {
					first = e.Txid
				}
				if !filter.Takes(&e) {
					return nil
				}
				shown = true
				if o := a.words(); o != nil && format == FormatTable {
					e.States = withoutInternalStates(o, e.States, func(s server.LedgerState) string { return s.State })
					e.Migrated = plandiff.WithoutInternals(e.Migrated)
				}
				return p.entry(e)
			}
			if follow {
				err = followLedger(cmd.Context(), src.client, src.dir, last, emit, p.flush)
			} else {
				err = src.entries(cmd.Context(), batch.Txid(from), batch.Txid(to), emit)
			}
			if err != nil {
				return cmdline.UsageIfConfiguration(err)
			}
			if one && !shown {
				return src.noEntry(cmd.Context(), batch.Txid(txid))
			}
			if whole := !cmd.Flags().Changed("from") && to == 0; filter.OnlyOffset() && !shown && whole && !follow {
				if err := filter.NoBatch(first); err != nil {
					return err
				}
			}
			if asked := cmd.Flags().Changed("from") || filter.Set() && !shown; asked && first > batch.Txid(max(from, 1)) {
				fmt.Fprintf(a.err, "the ledger begins at txid %d: earlier entries have been trimmed\n", first)
			}
			if record, by := filter.Skipped(); !shown && by != 0 {
				fmt.Fprintf(a.err, "no batch read %s: txid %d skipped it (offsets reset or import)\n", record, by)
			}
			return p.End()
		},
	}
	a.dataFlag(cmd, &data)
	FormatFlag(cmd, &format)
	a.internalsFlag(cmd)
	cmd.Flags().Uint64Var(&from, "from", 1, "first txid")
	cmd.Flags().Uint64Var(&to, "to", 0, "last txid (default: the last committed)")
	cmd.Flags().Uint64Var(&txid, "txid", 0, "only this txid; the table shows one field per line")
	cmd.Flags().BoolVarP(&wide, "wide", "w", false, "more columns in the table")
	cmd.Flags().BoolVarP(&follow, "follow", "f", false, "print new entries as the running daemon commits them, until Ctrl-C")
	filter.Add(cmd)
	return cmd
}

// ledgerSource is a remote daemon, or else a data directory.
type ledgerSource struct {
	client *server.Client
	dir    string
}

func (c *catalog) ledgerSource(args []string, data string) (s ledgerSource, err error) {
	s.client = c.client
	if s.client == nil {
		if s.dir, args, err = c.dataDir(args, data); err != nil {
			return s, err
		}
	}
	return s, noArguments(args)
}

func (s ledgerSource) entries(ctx context.Context, from, to batch.Txid, emit func(server.LedgerEntry) error) error {
	if s.client != nil {
		return s.client.Ledger(ctx, from, to, emit)
	}
	return datadir.Ledger(ctx, s.dir, from, to, emit)
}

// noEntry returns the error for a txid that the ledger does not contain.
func (s ledgerSource) noEntry(ctx context.Context, txid batch.Txid) error {
	var first batch.Txid
	found := errors.New("found")
	err := s.entries(ctx, 1, 0, func(e server.LedgerEntry) error {
		first = e.Txid
		return found
	})
	switch {
	case err != nil && !errors.Is(err, found):
		return cmdline.UsageIfConfiguration(err)
	case first > txid:
		return fmt.Errorf("txid %d has been trimmed: the ledger begins at txid %d", txid, first)
	}
	return cmdline.UsageErrorf("txid %d isn't committed", txid)
}
