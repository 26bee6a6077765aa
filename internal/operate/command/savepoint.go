package command

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/platform"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/savepoint"
	"github.com/tridentd/tridentd/state"
)

func savepointCommand(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "savepoint",
		Short: "Create, manage and restore backups of a pipeline's store",
		Long: "A savepoint is a full copy of a pipeline's store (states, offsets and ledger) as of one committed txid, with a\n" +
			"checksum of each file. Creating one does not stop the pipeline.",
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return cmdline.UsageErrorf("unknown command %q; %s savepoint --help lists them", args[0], a.help.program)
			}
			return cmd.Help()
		},
	}
	cmd.AddCommand(
		a.withoutSinks(a.remote(a.reads(savepointCreate(a)), "place")), a.offline(a.remote(savepointList(a), "place")),
		a.offline(savepointInspect(a)), a.offline(savepointVerify(a)), a.offline(savepointExport(a)),
		a.restores(savepointRestore(a)), a.withoutSinks(savepointRemove(a)), a.withoutSinks(savepointImport(a)),
	)
	return cmd
}

// savepointFlags are the flags that all savepoint commands share.
type savepointFlags struct{ data, place string }

func (f *savepointFlags) add(a *app, cmd *cobra.Command) {
	a.dataFlag(cmd, &f.data)
	cmd.Flags().StringVar(&f.place, "place", "", "directory or bucket URL that holds savepoints (default: the pipeline's savepoints.to, or savepoints next to the data directories)")
}

// with calls do with the pipeline, its savepoints and the n arguments after the pipeline's. what describes those
// arguments.
func (f *savepointFlags) with(
	ctx context.Context, a *app, args []string, n int, what string,
	do func(t *datadir.Target, place savepoint.Place, rest []string) error,
) error {
	t, rest, err := a.resolve(args, f.data)
	if err != nil {
		return err
	}
	if len(rest) != n {
		return cmdline.UsageErrorf("expected after the pipeline: %s", what)
	}
	place, err := t.Savepoints(ctx, f.place)
	if err != nil {
		return cmdline.UsageIfConfiguration(err)
	}
	defer place.Close() //nolint:errcheck // every write has been acknowledged
	return do(t, place, rest)
}

var savepointColumns = []state.Column{
	{Name: "name", Type: "string"},
	{Name: "txid", Type: "int"},
	{Name: "created", Type: "timestamp"},
	{Name: "bytes", Type: "int"},
	{Name: "chain", Type: "string"},
	{Name: "made", Type: "string"},
}

func savepointRow(i *savepoint.Info) []value.Value {
	return []value.Value{
		value.StringOf(i.Name), value.IntOf(int64(i.Txid)), value.TimeOf(i.Created.UnixNano()), value.IntOf(i.Bytes), value.StringOf(i.Chain), value.StringOf(madeFor(i)),
	}
}

// madeFor names what a savepoint was made for.
func madeFor(i *savepoint.Info) string {
	if i.Made == savepoint.ByHand {
		return "hand"
	}
	return string(i.Made)
}

func printSavepoints(w io.Writer, format string, all ...savepoint.Info) error {
	var table [][]value.Value
	for i := range all {
		table = append(table, savepointRow(&all[i]))
	}
	return printRows(NewPrinter(format, w), savepointColumns, table)
}

func savepointCreate(a *app) *cobra.Command {
	var f savepointFlags
	var name, format string
	cmd := &cobra.Command{
		Use:   a.help.usage("create"),
		Short: "Create a savepoint of a running or stopped pipeline",
		Example: exampleLines(
			a.help.example("savepoint create", "orders.sql"),
			a.help.example("savepoint create", "orders.sql", "--name before-upgrade --place /mnt/backup"),
			a.help.example("savepoint create", "orders.sql", "--place 's3://backups/tridentd?region=eu-west-1'"),
		),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := CheckFormat(format); err != nil {
				return err
			}
			if a.client != nil {
				return a.withDaemon(args, "", func(client *server.Client) error {
					made, err := client.CreateSavepoint(cmd.Context(), name)
					if err != nil {
						return err
					}
					return printSavepoints(a.out, format, savepointInfo(made))
				})
			}
			return f.with(cmd.Context(), a, args, 0, "no further argument; --name names the savepoint", func(t *datadir.Target, place savepoint.Place, _ []string) error {
				info, err := datadir.CreateSavepoint(cmd.Context(), t, place, name)
				if err != nil {
					return err
				}
				sweepPlace(cmd.Context(), a.err, place)
				return printSavepoints(a.out, format, info)
			})
		},
	}
	f.add(a, cmd)
	FormatFlag(cmd, &format)
	cmd.Flags().StringVar(&name, "name", "", "its name (default: txid-<txid>)")
	return cmd
}

// sweepPlace removes incomplete savepoints that killed processes left.
func sweepPlace(ctx context.Context, stderr io.Writer, place savepoint.Place) {
	if err := place.Sweep(ctx, time.Now().Add(-savepoint.LeftBehind)); err != nil {
		fmt.Fprintf(stderr, "leftover savepoint files can't be removed: %v\n", err)
	}
}

func savepointList(a *app) *cobra.Command {
	var f savepointFlags
	var format string
	cmd := &cobra.Command{
		Use:   a.help.usage("list"),
		Short: "List the savepoints, the oldest first",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := CheckFormat(format); err != nil {
				return err
			}
			if a.client != nil {
				return a.withDaemon(args, "", func(client *server.Client) error { return listRemote(cmd.Context(), a.out, client, format) })
			}
			return f.with(cmd.Context(), a, args, 0, "no further argument", func(_ *datadir.Target, place savepoint.Place, _ []string) error {
				all, err := place.List(cmd.Context())
				return errors.Join(printSavepoints(a.out, format, all...), cmdline.UsageIfConfiguration(err))
			})
		},
	}
	f.add(a, cmd)
	FormatFlag(cmd, &format)
	return cmd
}

func listRemote(ctx context.Context, w io.Writer, client *server.Client, format string) error {
	list, err := client.Savepoints(ctx)
	if err != nil {
		return err
	}
	var all []savepoint.Info
	for _, s := range slices.Backward(list.Savepoints) {
		all = append(all, savepointInfo(s))
	}
	if list.Error != nil {
		err = list.Error.Err()
	}
	return errors.Join(printSavepoints(w, format, all...), err)
}

// savepointInfo converts what a daemon reports of a savepoint.
func savepointInfo(s server.Savepoint) savepoint.Info {
	info := savepoint.Info{Name: s.Name, Txid: s.Txid, Created: s.Created, Bytes: s.Bytes, Chain: s.Chain}
	if s.Reason != "manual" {
		info.Made = savepoint.Reason(s.Reason)
	}
	return info
}

func savepointVerify(a *app) *cobra.Command {
	var f savepointFlags
	cmd := &cobra.Command{
		Use:   a.help.usage("verify", "NAME"),
		Short: "Read every byte of a savepoint and compare it with its checksums",
		RunE: func(cmd *cobra.Command, args []string) error {
			return f.with(cmd.Context(), a, args, 1, "the savepoint's name", func(_ *datadir.Target, place savepoint.Place, rest []string) error {
				info, err := place.Verify(cmd.Context(), rest[0])
				if err != nil {
					return cmdline.UsageIfConfiguration(err)
				}
				fmt.Fprintf(a.out, "%s: txid %d, %d files, %s bytes: intact\n", info.Name, info.Txid, len(info.Files), phrase.Int(info.Bytes))
				return nil
			})
		},
	}
	f.add(a, cmd)
	return cmd
}

func savepointRemove(a *app) *cobra.Command {
	var f savepointFlags
	var yes bool
	cmd := &cobra.Command{
		Use:   a.help.usage("remove", "NAME"),
		Short: "Delete a savepoint",
		RunE: func(cmd *cobra.Command, args []string) error {
			return f.with(cmd.Context(), a, args, 1, "the savepoint's name", func(t *datadir.Target, place savepoint.Place, rest []string) error {
				if only := datadir.OnlyCopy(cmd.Context(), t, place, rest[0]); only != nil && !yes {
					fmt.Fprintf(a.err, "savepoint %s is the only copy of the pipeline's data as of txid %d: "+
						"neither %s nor another savepoint has reached that txid in the same history\n",
						only.Name, only.Txid, t.Dir)
					if err := a.confirm(false, "Delete it?"); err != nil {
						return err
					}
				}
				return cmdline.UsageIfConfiguration(place.Remove(cmd.Context(), rest[0]))
			})
		},
	}
	f.add(a, cmd)
	cmd.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation if the savepoint is the only copy of the pipeline's data")
	return cmd
}

func savepointExport(a *app) *cobra.Command {
	var f savepointFlags
	cmd := &cobra.Command{
		Use:     a.help.usage("export", "NAME ARCHIVE"),
		Short:   "Export a savepoint as one archive (tar, zstd)",
		Example: a.help.example("savepoint export", "orders.sql", "before-upgrade orders.tar.zst"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return f.with(cmd.Context(), a, args, 2, "the savepoint's name and the file to write", func(_ *datadir.Target, place savepoint.Place, rest []string) error {
				return exportSavepoint(cmd.Context(), a.err, place, rest[0], rest[1])
			})
		},
	}
	f.add(a, cmd)
	return cmd
}

// exportSavepoint writes an archive under a temporary name and renames it when it is complete.
func exportSavepoint(ctx context.Context, stderr io.Writer, place savepoint.Place, name, to string) (err error) {
	tmp := to + ".partial"
	out, err := os.OpenFile(tmp, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return cmdline.UsageError(err)
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.Remove(tmp))
		}
	}()
	info, err := place.Export(ctx, name, out)
	if err == nil {
		err = out.Sync()
	}
	if err = errors.Join(err, out.Close()); err != nil {
		return cmdline.UsageIfConfiguration(err)
	}
	if err := os.Rename(tmp, to); err != nil {
		return err
	}
	if err := platform.SyncDir(filepath.Dir(to)); err != nil {
		return err
	}
	fmt.Fprintf(stderr, "%s: txid %d, %s bytes\n", to, info.Txid, phrase.Int(info.Bytes))
	return nil
}

func savepointImport(a *app) *cobra.Command {
	var f savepointFlags
	var name, format string
	cmd := &cobra.Command{
		Use:   a.help.usage("import", "ARCHIVE"),
		Short: "Import a savepoint from an exported archive",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := CheckFormat(format); err != nil {
				return err
			}
			return f.with(cmd.Context(), a, args, 1, "the file to read", func(_ *datadir.Target, place savepoint.Place, rest []string) error {
				in, err := os.Open(rest[0])
				if err != nil {
					return cmdline.UsageError(err)
				}
				defer in.Close() //nolint:errcheck // it was only read
				info, err := place.Import(cmd.Context(), in, rest[0], name)
				if err != nil {
					return cmdline.UsageIfConfiguration(err)
				}
				sweepPlace(cmd.Context(), a.err, place)
				return printSavepoints(a.out, format, info)
			})
		},
	}
	f.add(a, cmd)
	FormatFlag(cmd, &format)
	cmd.Flags().StringVar(&name, "name", "", "its name (default: its original name)")
	return cmd
}
