package command

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/savepoint"
	"github.com/tridentd/tridentd/state"
)

func savepointInspect(a *app) *cobra.Command {
	var f savepointFlags
	var format string
	cmd := &cobra.Command{
		Use:   a.help.usage("inspect", "NAME"),
		Short: "Show what a savepoint holds: txid, states, positions, plan, build, size",
		Long: "inspect shows a savepoint's metadata without reading its files; verify reads them. --format json prints\n" +
			"savepoint.json itself, with every file and its checksum.",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := CheckFormat(format); err != nil {
				return err
			}
			return f.with(cmd.Context(), a, args, 1, "the savepoint's name", func(_ *datadir.Target, place savepoint.Place, rest []string) error {
				info, err := place.Load(cmd.Context(), rest[0])
				if err != nil {
					return cmdline.UsageIfConfiguration(err)
				}
				if format == FormatTable {
					info.States = withoutInternalStates(a.words(), info.States, func(s pebblestate.StateDigest) string {
						return s.State
					})
				}
				return a.printSavepoint(&info, place, format)
			})
		},
	}
	f.add(a, cmd)
	FormatFlag(cmd, &format)
	a.internalsFlag(cmd)
	return cmd
}

var inspectColumns = []state.Column{{Name: "field", Type: "string"}, {Name: "value", Type: "string"}}

func (a *app) printSavepoint(i *savepoint.Info, place savepoint.Place, format string) error {
	if format == FormatJSON {
		enc := json.NewEncoder(a.out)
		enc.SetIndent("", "  ")
		return enc.Encode(i)
	}
	var table [][]value.Value
	rows := [][2]string{
		{"name", i.Name},
		{"place", place.String()},
		{"pipeline", i.Pipeline},
		{"store", i.Identity},
		{"made", madeFor(i)},
		{"created", i.Created.Format(time.RFC3339)},
		{"txid", i.Txid.String()},
		{"epoch", fmt.Sprint(i.Epoch)},
		{"chain", i.Chain},
	}
	if !i.Committed.IsZero() {
		rows = append(rows, [2]string{"committed", i.Committed.Format(time.RFC3339)}, [2]string{"plan", i.Plan}, [2]string{"build", i.Build})
	}
	rows = append(rows, [2]string{"files", fmt.Sprint(len(i.Files))}, [2]string{"bytes", fmt.Sprint(i.Bytes)})
	for _, s := range i.States {
		field := "state " + s.State
		if format == FormatTable {
			field = phrase.State(s.State).Spell(a.speller())
		}
		rows = append(rows, [2]string{field, fmt.Sprintf("%d rows, digest %016x", s.Rows, s.Digest)})
	}
	for _, at := range i.Positions {
		field := "position " + at.Source
		if format != FormatTable || !a.tables.has(at.Source) {
			field += fmt.Sprintf(" %s-%d", at.Topic, at.Partition)
		}
		rows = append(rows, [2]string{field, fmt.Sprint(at.Next)})
	}
	for _, r := range rows {
		table = append(table, []value.Value{value.StringOf(r[0]), value.StringOf(r[1])})
	}
	return printRows(NewPrinter(format, a.out), inspectColumns, table)
}
