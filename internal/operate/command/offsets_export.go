package command

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/txstate"
)

func offsetsExportCommand(a *app) *cobra.Command {
	var data, to, source string
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   a.help.usage("export", "--to group[:NAME]|zookeeper|file:PATH"),
		Short: "Write the committed offsets to a consumer group, ZooKeeper or a file",
		Long: "export overwrites the destination with the committed offsets, even if that moves it backwards. Use it to hand over\n" +
			"to another consumer, or to make a group or ZooKeeper match the store again. It refuses a destination that the\n" +
			"running pipeline writes to. file:- is standard output.",
		Example: exampleLines(
			a.help.example("offsets export", "shop.sql", "--to group:shop-app"),
			a.help.example("offsets export", "shop.sql", "--to file:positions.json"),
		),
		RunE: func(cmd *cobra.Command, args []string) error {
			kind, place, _ := strings.Cut(to, ":")
			switch {
			case to == "":
				return cmdline.UsageErrorf("specify the destination: --to group, group:NAME, zookeeper or file:PATH")
			case kind != "group" && to != "zookeeper" && (kind != "file" || place == ""):
				return cmdline.UsageErrorf("--to %q: expected group, group:NAME, zookeeper or file:PATH", to)
			}
			ctx, cancel := datadir.WithTimeout(cmd.Context(), timeout)
			defer cancel()
			t, head, err := a.head(ctx, args, data)
			if err != nil {
				return err
			}
			if len(head.Positions) == 0 {
				return cmdline.UsageErrorf("%s holds no positions: the pipeline hasn't run with this --data", t.Dir)
			}
			switch kind {
			case "group":
				done, err := datadir.ExportToGroup(ctx, t, head, place, source)
				printExported(a.err, done...)
				return err
			case "zookeeper":
				done, err := datadir.ExportToZooKeeper(ctx, t, head)
				if err == nil {
					printExported(a.err, done)
				}
				return err
			}
			return exportFile(a.console, t.Plan.Name, head, place)
		},
	}
	a.dataFlag(cmd, &data)
	timeoutFlag(cmd, &timeout)
	cmd.Flags().StringVar(&source, "source", "", "when exporting to a group: only this source")
	cmd.Flags().StringVar(&to, "to", "", "group (the pipeline's own), group:NAME, zookeeper or file:PATH")
	return cmd
}

// exportFile writes the positions as JSON, and atomically replaces an existing file. The path - is standard output.
func exportFile(c console, pipeline string, head *datadir.Head, path string) error {
	ps := server.PositionsOf(pipeline, &txstate.Snapshot{Txid: head.Txid, Epoch: head.Epoch, Positions: head.Positions})
	ps.Positions = slices.DeleteFunc(ps.Positions, func(p server.Position) bool { return p.Topic == "" })
	b, err := json.MarshalIndent(ps, "", "  ")
	if err != nil {
		return err
	}
	b = append(b, '\n')
	if path == "-" {
		_, err := c.out.Write(b)
		return err
	}
	tmp, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".tmp-")
	if err != nil {
		return err
	}
	_, err = tmp.Write(b)
	if err = errors.Join(err, tmp.Chmod(0o644), tmp.Sync(), tmp.Close()); err == nil {
		err = os.Rename(tmp.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(tmp.Name()))
	}
	printExported(c.err, datadir.Exported{Name: path, Partitions: len(ps.Positions), Txid: head.Txid})
	return nil
}

func printExported(w io.Writer, all ...datadir.Exported) {
	for _, e := range all {
		fmt.Fprintf(w, "%s: %d partitions written, as of txid %d\n", e.Name, e.Partitions, e.Txid)
	}
}
