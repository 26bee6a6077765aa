package inbox

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// byHand is a server whose receiver never runs. The test writes to the inbox in its place.
type byHand struct {
	receiver.Server
	receiver.Receiver
}

func (byHand) Name() string                                                 { return "test" }
func (byHand) NewReceiver(receiver.Env, []receiver.Table) receiver.Receiver { return byHand{} }
func (byHand) Status() receiver.Status                                      { return receiver.Status{} }

// rig plays the receiver and the executor of an inbox.
type rig struct {
	writer
	t       *testing.T
	db      *pebblestate.DB
	sources []*plan.Received
	cursors map[batch.Partition]int64
	ledger  [][]batch.Range // by txid, from 1
}

func newRig(t *testing.T, sources ...string) *rig {
	t.Helper()
	db, err := pebblestate.Open(t.Context(), pebblestate.Options{Dir: t.TempDir(), Pipeline: "p", Shards: 1, CreateIfMissing: true})
	r := &rig{t: t, db: db, cursors: map[batch.Partition]int64{}}
	r.must(err)
	t.Cleanup(func() { r.must(db.Close()) })
	r.restart(sources...)
	return r
}

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// restart opens a new inbox on the store, as after a crash. Sources that are named are added.
func (r *rig) restart(added ...string) {
	r.t.Helper()
	if r.in != nil {
		r.must(r.in.awaitBackground())
	}
	for _, name := range added {
		table := receiver.Table{Source: name, Name: name, Columns: []string{"c"}}
		r.sources = append(r.sources, &plan.Received{Server: byHand{}, Table: table, State: name})
	}
	snap, err := r.db.Store().Load(r.t.Context())
	r.must(err)
	r.in, err = Open(r.t.Context(), Config{
		Env: receiver.Env{Logger: hclog.NewNullLogger()}, Server: r.sources[0].Server, Sources: r.sources,
		Buffer: 2 * segmentBytes,
		DB:     func() *pebblestate.DB { return r.db }, Wake: func() {}, Awaited: func() {},
	}, snap.Positions)
	r.must(err)
}

// add appends a record, padded to a size.
func (r *rig) add(table int, text string, size int) {
	r.t.Helper()
	r.must(r.Append(r.t.Context(), table, fmt.Appendf(nil, "%-*s", size, text)))
}

func (r *rig) commit(position uint64, consistent bool) {
	r.t.Helper()
	r.must(r.Commit(r.t.Context(), receiver.Checkpoint{Position: position, Consistent: consistent}))
}

// read returns the records of some ranges, or the error.
func (r *rig) read(ranges []batch.Range, em func(source string) emitter.Emitter) (records []string) {
	for _, of := range ranges {
		err := em(of.Source).Read(r.t.Context(), of, func(c *batch.Chunk) error {
			for _, record := range c.Records {
				records = append(records, strings.TrimSpace(string(record.Value)))
			}
			return nil
		})
		if err != nil {
			return []string{string(batch.CodeOf(err))}
		}
	}
	return records
}

// reread is read for a committed batch, from the store alone.
func (r *rig) reread(txid int) []string {
	return r.read(r.ledger[txid-1], func(source string) emitter.Emitter {
		i := slices.IndexFunc(r.sources, func(s *plan.Received) bool { return s.Table.Source == source })
		em, err := OpenForReading(&plan.Source{Received: r.sources[i]}, plan.Env{}, r.db.Snapshot)
		r.must(err)
		return em
	})
}

// batch commits the next batch if there is one, and returns its records.
func (r *rig) batch(limit int64) []string {
	r.t.Helper()
	ranges, ok := r.in.Choose(func(p batch.Partition) int64 { return r.cursors[p] }, emitter.Limit{Records: limit})
	if !ok || ranges == nil {
		return nil
	}
	records := r.read(ranges, r.in.Emitter)
	r.ledger = append(r.ledger, ranges)
	input, _ := r.in.InputOf(ranges)
	c := pebblestate.Commit{Entry: txstate.Entry{Txid: batch.Txid(len(r.ledger))}, Input: []pebblestate.Input{input}}
	for _, of := range ranges {
		r.cursors[of.Partition] = of.End
		loaded := state.Write{Op: state.Set, Key: []byte{}, Value: enc.AppendList(nil, []string{"c"}, enc.AppendString)}
		c.Positions = append(c.Positions, txstate.AdmittedAt(of.Position()))
		c.Sets = append(c.Sets, &state.WriteSet{State: plan.RoleLoad.Of(of.Source), Shards: [][]state.Write{{loaded}}})
	}
	r.must(r.db.Commit(r.t.Context(), []pebblestate.Commit{c}))
	r.in.Committed(ranges)
	return records
}

func (r *rig) expect(got []string, want string) {
	r.t.Helper()
	if strings.Join(got, " ") != want {
		r.t.Errorf("got %q, want %q", got, want)
	}
}

func TestNoBatchRunsBeforeAllTablesAreLoaded(t *testing.T) {
	t.Parallel()
	r := newRig(t, "a", "b")
	r.expect(r.Saved().Load, "a b")
	r.add(0, "a1", 0)
	r.commit(1, false)
	r.must(r.Save(t.Context(), nil))
	r.add(1, "lost", segmentBytes)
	r.restart()
	r.expect(r.Saved().Load, "b")
	r.add(1, "b1", 0)
	r.commit(1, false)
	r.add(0, "a2", 0)
	r.commit(2, false)
	r.expect(r.batch(1), "")
	r.commit(3, true)
	r.expect(r.batch(1), "a1 a2 b1")

	// A new table holds back the pending transactions of the others too.
	r.add(0, "a3", 0)
	r.commit(4, true)
	r.must(r.Save(t.Context(), nil))
	r.restart("c")
	r.expect(r.batch(1), "")
	r.add(2, "c1", 0)
	r.commit(4, true)
	r.expect(r.batch(1), "a3 c1")

	// Records with former columns are passed over.
	r.add(0, "old", 0)
	r.commit(5, true)
	r.must(r.Save(t.Context(), nil))
	r.sources[0].Layout = "wider"
	r.restart()
	r.expect(r.Saved().Load, "a")
	r.add(0, "a4", 0)
	r.commit(5, true)
	r.expect(r.batch(1), "a4")
}

// A model of a server that resends from the saved position. Whatever is interrupted, batches get each transaction once,
// whole and in order, a durable position is never lost, and trimming removes only the input of trimmed entries.
func TestRandomInterruptions(t *testing.T) {
	t.Parallel()
	seed := testenv.Seeds(t, 1)[0]
	rng, r := rand.New(rand.NewPCG(seed, 0)), newRig(t, "a", "b")
	// Transaction n ends at position n, and has records for both tables.
	send := func(n uint64, whole bool) {
		size := []int{0, 0, 0, segmentBytes / 2, segmentBytes}[rng.IntN(5)]
		for i := range 4 {
			r.add(i%2, fmt.Sprint(n), size)
		}
		if whole {
			r.commit(n, n%5 != 0)
		}
	}
	var applied uint64
	var batches [][]string
	apply := func() bool {
		records := r.batch(int64(rng.IntN(9)))
		if records == nil {
			return false
		}
		var want []string
		last := applied + uint64(len(records)/4)
		for n := applied + 1; n <= last; n++ {
			want = append(want, fmt.Sprint(n), fmt.Sprint(n))
		}
		r.expect(records, strings.Join(slices.Concat(want, want), " "))
		if last%5 == 0 {
			t.Errorf("a batch ends at checkpoint %d, which is not consistent", last)
		}
		applied, batches = last, append(batches, records)
		return true
	}
	position := uint64(0)
	for range 400 {
		switch rng.IntN(10) {
		case 0:
			send(position+1, rng.IntN(2) == 0)
			durable := r.Durable()
			r.restart()
			position = r.Saved().Position
			if position < max(durable, applied) {
				t.Fatalf("the position is %d after a crash; %d was durable, and %d applied", position, durable, applied)
			}
		case 1:
			send(position+1, false)
			_ = r.in.rollBack(t.Context(), context.Canceled)
		case 2:
			r.must(r.Save(t.Context(), nil))
		case 3, 4, 5:
			apply()
		case 6:
			r.must(r.db.TrimLedger(t.Context(), batch.Txid(max(len(batches)-rng.IntN(3), 0))))
		default:
			position++
			send(position, true)
		}
	}
	for position++; position%5 != 2; position++ {
		send(position, true)
	}
	for apply() {
	}
	if applied != position-1 {
		t.Errorf("%d of %d transactions are applied", applied, position-1)
	}
	first, last := r.db.Ledger()
	for txid := int(first); txid <= int(last); txid++ {
		r.expect(r.reread(txid), strings.Join(batches[txid-1], " "))
	}
	r.expect(r.reread(1), string(batch.CodeUnreplayable))
}

func TestInputCountsTowardTheLedger(t *testing.T) {
	t.Parallel()
	const size = segmentBytes
	r, noise := newRig(t, "a"), rand.NewChaCha8([32]byte{})
	for position := range uint64(40) {
		record := make([]byte, size)
		_, _ = noise.Read(record) // it never fails
		r.must(r.Append(t.Context(), 0, record))
		r.commit(position, true)
		r.batch(0)
	}
	r.must(r.db.Flush(t.Context()))
	for from, batches := range map[batch.Txid]int64{1: 40, 31: 10} {
		n, err := r.db.LedgerBytes(from)
		r.must(err)
		if n < batches*size || n >= (batches+5)*size {
			t.Errorf("the ledger has %d bytes from txid %d, want those of %d batches", n, from, batches)
		}
	}
}
