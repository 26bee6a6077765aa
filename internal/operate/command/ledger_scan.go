package command

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/internal/server"
)

// ledgerFilter chooses ledger entries.
type ledgerFilter struct {
	offset, since, until string // as given

	topic      string // empty without --offset
	partition  int32
	at         int64
	begin, end time.Time // of commits; zero: no bound

	skipped batch.Txid // the reset that skipped the record
	read    bool       // an entry has a range of the partition
	from    int64      // where the first of them begins
	next    int64      // where the last of them ends
}

// Set reports whether any filter is set.
func (f *ledgerFilter) Set() bool { return f.offset != "" || f.since != "" || f.until != "" }

// OnlyOffset reports whether --offset is the one filter that is set.
func (f *ledgerFilter) OnlyOffset() bool { return f.offset != "" && f.since == "" && f.until == "" }

// Add declares the flags.
func (f *ledgerFilter) Add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.offset, "offset", "", "only the batch that read this record: TOPIC-PARTITION:OFFSET")
	cmd.Flags().StringVar(&f.since, "since", "", "only batches that committed at this time or later (RFC 3339)")
	cmd.Flags().StringVar(&f.until, "until", "", "only batches that committed at this time or before (RFC 3339)")
}

// Check parses the flags.
func (f *ledgerFilter) Check() error {
	for _, b := range []struct {
		flag, text string
		to         *time.Time
	}{{"--since", f.since, &f.begin}, {"--until", f.until, &f.end}} {
		if b.text == "" {
			continue
		}
		at, err := time.Parse(time.RFC3339Nano, b.text)
		if err != nil {
			return cmdline.UsageErrorf("%s %q isn't a time such as 2026-12-01T10:00:00Z", b.flag, b.text)
		}
		*b.to = at
	}
	if f.until != "" {
		f.end = lastMoment(f.until, f.end)
	}
	if f.offset == "" {
		return nil
	}
	bad := cmdline.UsageErrorf("--offset %q isn't TOPIC-PARTITION:OFFSET, such as orders-3:123456", f.offset)
	colon := strings.LastIndexByte(f.offset, ':')
	if colon < 0 {
		return bad
	}
	dash := strings.LastIndexByte(f.offset[:colon], '-')
	if dash <= 0 {
		return bad
	}
	n, err := strconv.ParseInt(f.offset[dash+1:colon], 10, 32)
	at, err2 := strconv.ParseInt(f.offset[colon+1:], 10, 64)
	if err != nil || err2 != nil || n < 0 || at < 0 {
		return bad
	}
	f.topic = f.offset[:dash]
	f.partition = int32(n)
	f.at = at
	return nil
}

// lastMoment returns the last instant that a parsed time covers. A time without a fraction, as the ledger's table
// prints it, covers its whole second.
func lastMoment(text string, at time.Time) time.Time {
	if strings.ContainsAny(text, ".,") {
		return at
	}
	return at.Add(time.Second - 1)
}

// selects reports whether a range is of the partition that --offset names.
func (f *ledgerFilter) selects(r *server.LedgerRange) bool {
	named := server.PartitionFilter{Name: fmt.Sprintf("%s-%d", f.topic, f.partition), Number: -1}
	return r.Partition == f.partition && named.Matches(batch.Partition{Source: r.Source, Topic: r.Topic, Number: r.Partition})
}

// Takes reports whether an entry matches.
func (f *ledgerFilter) Takes(e *server.LedgerEntry) bool {
	for i := range e.Ranges {
		if r := &e.Ranges[i]; f.topic != "" && f.selects(r) {
			if !f.read {
				f.read, f.from = true, r.Start
			}
			f.next = r.End
		}
	}
	if !f.begin.IsZero() && e.Committed.Before(f.begin) || !f.end.IsZero() && e.Committed.After(f.end) {
		return false
	}
	if f.topic == "" {
		return true
	}
	for i := range e.Ranges {
		r := &e.Ranges[i]
		if !f.selects(r) || f.at < r.Start || r.End <= f.at {
			continue
		}
		if entryKind(e) == "batch" {
			return true
		}
		f.skipped = e.Txid // it moved the position over the record
	}
	return false
}

// Skipped returns the record of --offset, and the reset that moved the position over it or 0.
func (f *ledgerFilter) Skipped() (record string, by batch.Txid) { return f.offset, f.skipped }

// NoBatch explains why no batch in a ledger that starts at txid first contains the record of --offset.
func (f *ledgerFilter) NoBatch(first batch.Txid) error {
	switch {
	case f.skipped != 0:
		return nil // the caller reports it
	case first > 1 && (!f.read || f.at < f.from):
		return fmt.Errorf("the batch that read %s may have been trimmed: the ledger begins at txid %d", f.offset, first)
	case !f.read:
		return cmdline.UsageErrorf("no batch has read %s-%d", f.topic, f.partition)
	case f.at < f.from:
		return cmdline.UsageErrorf("no batch read %s: %s-%d was read from offset %d on", f.offset, f.topic, f.partition, f.from)
	case f.at >= f.next:
		return cmdline.UsageErrorf("no batch has read %s so far: the next offset of %s-%d is %d", f.offset, f.topic, f.partition, f.next)
	}
	return nil
}

const (
	followEvery = 250 * time.Millisecond // the polling interval of ledger --follow
	endPatience = 3 * time.Second        // how long it waits for a daemon that may be ending by itself
)

// followLedger emits the entries that a running pipeline adds, until ctx ends or the process exits. Without a client,
// it connects to the daemon of a data directory.
func followLedger(ctx context.Context, client *server.Client, dir string, after batch.Txid, emit func(server.LedgerEntry) error, flush func() error) (err error) {
	if client != nil {
		_, err = client.Status(ctx)
	} else if client, err = server.Dial(dir); errors.Is(err, server.ErrNotRunning) {
		if datadir.HasWriter(dir) {
			return cmdline.UsageError(errNoSocket(dir))
		}
		return cmdline.UsageErrorf("%s: no daemon is running there: nothing is added to the ledger", dir)
	}
	if err != nil {
		return err
	}
	defer client.Close()
	for {
		var unwritten error
		err := client.Ledger(ctx, after+1, 0, func(e server.LedgerEntry) error {
			after, unwritten = e.Txid, emit(e)
			return unwritten
		})
		if errors.Is(err, server.ErrNotRunning) {
			return flush()
		}
		if err != nil && unwritten == nil && batch.CodeOf(err) == batch.CodeUnavailable && ending(ctx, client) {
			err = nil
		}
		switch {
		case ctx.Err() != nil:
			return flush()
		case err != nil:
			return err
		}
		if err := flush(); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(followEvery):
		}
	}
}

// ending reports whether a daemon that has failed a read is about to exit. It closes its store before its listeners.
func ending(ctx context.Context, client *server.Client) bool {
	st, err := client.Status(ctx)
	if err == nil && (st.Ready || st.Stopping && !st.Failing) { // one that has failed may stay up
		return st.Stopping
	}
	ctx, cancel := context.WithTimeout(ctx, endPatience)
	defer cancel()
	return client.Wait(ctx) == nil
}

// entryKind returns the kind of operation that wrote an entry.
func entryKind(e *server.LedgerEntry) string {
	switch {
	case e.Imported != "":
		return "import"
	case len(e.Migrated) > 0:
		return "migrate"
	case e.Reset:
		return "reset"
	}
	return "batch"
}
