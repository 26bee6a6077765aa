package command

import (
	"errors"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/operate/backend"
	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/state"
)

func offsetsShowCommand(a *app) *cobra.Command {
	var data, format string
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   a.help.usage("show"),
		Short: "Compare the committed offsets with the consumer group's and ZooKeeper's",
		Long: "show prints each partition's next offset and the txid that last moved it: from the store, which is\n" +
			"authoritative, from the consumer group and from ZooKeeper. It names any other client that wrote them.",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := CheckFormat(format); err != nil {
				return err
			}
			ctx, cancel := datadir.WithTimeout(cmd.Context(), timeout)
			defer cancel()
			if a.client != nil {
				return a.withDaemon(args, data, func(client *server.Client) error {
					o, err := client.Offsets(ctx)
					if err != nil {
						return err
					}
					return printOffsets(a.out, o, format)
				})
			}
			t, head, err := a.head(ctx, args, data)
			if err != nil {
				return err
			}
			groups, keeper, err := datadir.Mirrored(ctx, t)
			o := backend.OffsetsOf(head.Positions, groups, keeper, nil)
			var unmeasured error
			o.Databases, unmeasured = datadir.Databases(ctx, t, head)
			return errors.Join(printOffsets(a.out, o, format), err, unmeasured)
		},
	}
	a.dataFlag(cmd, &data)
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

// printOffsets prints the partitions, and returns the failures of the mirrors.
func printOffsets(w io.Writer, o server.Offsets, format string) error {
	var table [][]value.Value
	for _, p := range o.Partitions {
		txid := value.NullValue()
		if p.Committed >= 0 {
			txid = value.IntOf(int64(p.Txid))
		}
		row := []value.Value{value.StringOf(p.Source), value.StringOf(p.Topic), value.IntOf(int64(p.Partition)), known(p.Committed), txid}
		table = append(table, slices.Concat(row, mirroredValues(p.Group), mirroredValues(p.ZooKeeper)))
	}
	err := printPartitions(w, format, offsetsColumns, table, o.Databases, nil)
	for _, e := range o.Errors {
		err = errors.Join(err, e.Err())
	}
	return err
}

// mirroredValues returns the cells for one mirror's position.
func mirroredValues(m *server.MirroredOffset) []value.Value {
	switch {
	case m == nil:
		return nulls(3)
	case m.By != "":
		return []value.Value{value.IntOf(m.Next), value.NullValue(), value.StringOf(m.By)}
	}
	return []value.Value{value.IntOf(m.Next), value.IntOf(int64(m.Txid)), value.NullValue()}
}
