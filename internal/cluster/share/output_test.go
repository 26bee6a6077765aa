package share

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/cluster/protocol"
	"github.com/tridentd/tridentd/internal/runtime/deliver"
)

func TestAnImageKeepsUndeliveredOutput(t *testing.T) {
	c := newCluster(t, 8)
	c.seed(1)
	c.run(c.draw(200, 40))
	s, undelivered, next := c.shares[0], protocol.Ref{Txid: 2}, protocol.Ref{Txid: 3}
	c.must(s.Append(t.Context(), undelivered, 1, nil, spill.BlocksOf([]byte("rows")), ""))
	c.must(s.Append(t.Context(), next, 1, nil, nil, ""))
	before := c.journals[0].content.head.Image
	c.must(s.Compact(t.Context()))
	if c.journals[0].content.head.Image == before {
		t.Fatal("no image was written")
	}
	c.restart(0, vfs.NewCrashableMem())
	if first, second := c.output(0, undelivered), c.output(0, next); first != "rows" || second != "" {
		t.Errorf("a new owner finds the outputs %q and %q", first, second)
	}
}

func (c *cluster) output(slot int, ref protocol.Ref) string {
	b, err := c.shares[slot].Output(ref).Bytes()
	c.must(err)
	return string(b)
}

func TestReceiptsOutlastTheirRecords(t *testing.T) {
	c := newCluster(t, 8)
	c.seed(1)
	c.run(c.draw(200, 40))
	txid := protocol.Ref{Txid: 1}
	commit := func(receipts deliver.Receipts) {
		txid.Txid++
		c.must(c.shares[0].Append(t.Context(), txid, txid.Txid-1, nil, nil, receipts))
		c.must(c.shares[0].Apply(t.Context(), txid))
	}
	expect := func(from string, want deliver.Receipts) {
		t.Helper()
		if got := c.shares[0].Receipts(); got != want {
			t.Errorf("%s: the receipts are %q, want %q", from, got, want)
		}
	}
	const both, onlyA = "\x01a\x02\x01b\x02", "\x01a\x02" // each at txid 2
	commit(both)
	commit("\x01a\x00\x01b\x00")
	c.restart(0, c.disks[0])
	expect("the local store", both)
	c.restart(0, vfs.NewCrashableMem())
	expect("the records", both)
	c.must(c.shares[0].sendImage(t.Context()))
	c.restart(0, vfs.NewCrashableMem())
	expect("the image", both)
	txid.Txid = 2 // the last record is pending again
	commit("\x01a\x00")
	expect("a batch without sink b", onlyA)
}
