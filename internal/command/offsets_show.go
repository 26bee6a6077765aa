package command

import (
	"errors"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/admin"
	"github.com/tridentd/tridentd/internal/value"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

func offsetsShowCommand(a *app) *cobra.Command {
	var data, format string
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   "show FILE",
		Short: "Show what has committed beside what the consumer group and ZooKeeper hold",
		Long: "show prints, for each partition, the next offset and the txid that moved it last: ours, which is the truth, the consumer\n" +
			"group's and ZooKeeper's. Where somebody else wrote one of those, it says who.",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := CheckFormat(format); err != nil {
				return err
			}
			ctx, cancel := admin.WithTimeout(cmd.Context(), timeout)
			defer cancel()
			t, head, err := a.head(ctx, args, data)
			if err != nil {
				return err
			}
			groups, keeper, err := admin.Mirrored(ctx, t)
			return errors.Join(printOffsets(a.out, head, groups, keeper, format), err)
		},
	}
	dataFlag(cmd, &data)
	FormatFlag(cmd, &format)
	timeoutFlag(cmd, &timeout)
	return cmd
}

var offsetsColumns = []state.Column{
	{Name: "source", Type: "string"},
	{Name: "topic", Type: "string"},
	{Name: "partition", Type: "int"},
	{Name: "next", Type: "int"},
	{Name: "txid", Type: "int"},
	{Name: "group_next", Type: "int"},
	{Name: "group_txid", Type: "int"},
	{Name: "group_by", Type: "string"},
	{Name: "zookeeper_next", Type: "int"},
	{Name: "zookeeper_txid", Type: "int"},
	{Name: "zookeeper_by", Type: "string"},
}

func printOffsets(w io.Writer, head *admin.Head, groups, keeper []txstate.Shown, format string) error {
	var table [][]value.Value
	ours := map[batch.Partition]txstate.SavedPosition{}
	all := map[batch.Partition]bool{}
	for _, pos := range head.Positions {
		if pos.Topic != "" {
			ours[pos.Partition], all[pos.Partition] = pos, true
		}
	}
	index := func(shown []txstate.Shown) map[batch.Partition]*txstate.Shown {
		by := map[batch.Partition]*txstate.Shown{}
		for i := range shown {
			by[shown[i].Partition], all[shown[i].Partition] = &shown[i], true
		}
		return by
	}
	group, zk := index(groups), index(keeper)
	for _, part := range slices.SortedFunc(maps.Keys(all), batch.Partition.Compare) {
		next, txid := value.NullValue(), value.NullValue()
		if pos, ok := ours[part]; ok {
			next, txid = value.IntOf(pos.Next), value.IntOf(int64(pos.Txid))
		}
		row := []value.Value{value.StringOf(part.Source), value.StringOf(part.Topic), value.IntOf(int64(part.Number)), next, txid}
		for _, s := range []*txstate.Shown{group[part], zk[part]} {
			row = append(row, shownValues(s)...)
		}
		table = append(table, row)
	}
	return printRows(NewPrinter(format, w), offsetsColumns, table)
}

// shownValues returns the cells for one mirror's position.
func shownValues(s *txstate.Shown) []value.Value {
	if s == nil {
		return []value.Value{value.NullValue(), value.NullValue(), value.NullValue()}
	}
	txid, by := value.IntOf(int64(s.Txid)), value.NullValue()
	if s.By != "" {
		txid, by = value.NullValue(), value.StringOf(s.By)
	}
	return []value.Value{value.IntOf(s.Next), txid, by}
}
