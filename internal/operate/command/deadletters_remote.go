package command

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/sink/deadletter"
)

// listRemote prints the dead letters that a daemon returns, and notes what the limits of its API have left out.
func (f *letterFlags) listRemote(ctx context.Context, c console, client *server.Client) error {
	st, err := client.Status(ctx)
	if err != nil {
		return err
	}
	dead, err := client.DeadLetters(ctx, f.kind, server.MaxLimit)
	if err != nil {
		return err
	}
	if !dead.Configured {
		return cmdline.UsageErrorf("pipeline %s has no dead letters: it does not set dead_letters", st.Pipeline)
	}
	var all []*deadletter.Letter
	truncated := false
	for _, row := range slices.Backward(dead.Rows) {
		l, cut, err := letterOf(st.Pipeline, &row)
		if err != nil {
			return err
		}
		if f.takes(l) {
			all = append(all, l)
			truncated = truncated || cut
		}
	}
	if err := printLetters(c.out, all, f.format, nil, tablesOf(st.Databases)); err != nil {
		return err
	}
	if int64(len(dead.Rows)) < dead.Total {
		fmt.Fprintf(c.err, "only the newest %d of %d dead letters were examined; pass FILE for all\n",
			len(dead.Rows), dead.Total)
	}
	if truncated {
		fmt.Fprintln(c.err, "long keys, values or headers are truncated; pass FILE instead of --server for whole ones")
	}
	return nil
}

// letterOf converts a row of the API, and reports whether one of its payloads is truncated.
func letterOf(pipeline string, row *server.RejectedRow) (l *deadletter.Letter, truncated bool, err error) {
	decode := func(p *server.Payload) []byte {
		b, failed := p.Decode()
		err, truncated = cmp.Or(err, failed), truncated || p != nil && p.Truncated
		return b
	}
	l = &deadletter.Letter{
		Pipeline: pipeline, Txid: row.Txid, Kind: row.Kind, Step: row.Step, Cause: row.Cause, Stage: row.Stage,
		Partition: batch.Partition{Source: row.Source, Topic: row.Topic, Number: row.Partition}, Offset: row.Offset,
		Key: decode(row.Key), Value: decode(row.Value),
	}
	if !row.Timestamp.IsZero() {
		l.Timestamp = row.Timestamp.UnixMilli()
	}
	for _, h := range row.Headers {
		l.Headers = append(l.Headers, batch.Header{Key: h.Key, Value: decode(h.Value)})
	}
	return l, truncated, err
}
