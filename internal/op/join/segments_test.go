package join

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/base/index/indextest"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/window"
)

// joinShard runs an inner join on one of four shards, as the executor does.
type joinShard struct {
	op            plan.Segmenting
	values, nodes map[string][]byte
	indexed       indextest.Store
	wake          int64
}

func newJoinShard(op Interval) *joinShard {
	e := plan.NewExchange("j", nil)
	InstallInterval(e, state.Schema{Key: make([]state.Column, 1)}, op)
	return &joinShard{
		op: e.NewOperator().(plan.Segmenting), wake: plan.NoWake,
		values: map[string][]byte{}, nodes: map[string][]byte{},
	}
}

// run returns the pairs of a batch, in order.
func (s *joinShard) run(now, horizon int64, deltas map[string][][]byte) (out []string, _ error) {
	written, load := map[string][]byte{}, plan.ShardLoad{Shards: 4, Horizon: horizon}
	keys := slices.Collect(maps.Keys(deltas))
	for _, key := range keys {
		load.Deltas += len(deltas[key])
	}
	for key, val := range s.values {
		if deltas[key] == nil && s.op.Wake(val) <= now {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	if len(keys) == 0 && (s.wake == plan.NoWake || s.wake > now) {
		return nil, nil
	}
	c := &plan.KeyContext{
		Shard: 3, Now: now, Index: s.indexed.Index(),
		Emit:    func(row []byte) error { out = append(out, string(row)); return nil },
		Node:    func(key []byte) ([]byte, bool, error) { b, ok := s.nodes[string(key)]; return b, ok, nil },
		PutNode: func(key, b []byte) { written[string(key)] = bytes.Clone(b) },
	}
	if _, wake, err := s.op.BeginShard(c, load); err != nil {
		return nil, err
	} else if wake != s.wake {
		return nil, fmt.Errorf("the timer was set to %d, and is read as %d", s.wake, wake)
	}
	for _, key := range keys {
		c.Index.Select(c.Shard, value.AppendKeyString(nil, key))
		val, keep, err := s.op.Key(c, []byte(key), s.values[key], deltas[key])
		if err = cmp.Or(c.Index.Err(), err); err != nil {
			return nil, err
		}
		delete(s.values, key)
		if keep {
			s.values[key] = bytes.Clone(val)
		}
	}
	s.wake = s.op.EndShard(c)
	if s.wake != plan.NoWake && s.wake <= now {
		return nil, fmt.Errorf("a timer at %d, with the clock at %d", s.wake, now)
	}
	s.indexed.Commit(c.Index.Writes())
	maps.Copy(s.nodes, written)
	maps.DeleteFunc(s.nodes, func(_ string, b []byte) bool { return b == nil })
	return out, nil
}

// segmentKeys returns the keys of the directory and the segments.
func (s *joinShard) segmentKeys() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.nodes)), func(key string) bool { return !strings.Contains(key, "segments") })
}

// A join whose horizon is in the past makes no segments. TestJoinAgainstModel checks that layout.
func TestSegmentsGiveTheSameResults(t *testing.T) {
	long := strings.Repeat("x", 20<<10)
	for m, op := range []Interval{
		{Within: 30}, {Between: &Bounds{-10, 60}}, {Between: &Bounds{20, 25}}, {Window: new(window.Tumbling(50 * time.Nanosecond))},
	} {
		op.Pairs = true
		flat, packed := newJoinShard(op), newJoinShard(op)
		rng := rand.New(rand.NewPCG(1, uint64(m)))
		var now int64
		most, pairs := 0, 0
		for n := 0; n < 200 || len(flat.values) > 0; n++ {
			deltas, rows, horizon := map[string][][]byte{}, rng.IntN(40), now+[]int64{0, 1000, 1000}[rng.IntN(3)]
			if n >= 200 {
				rows = 0
			} else if n == 10 { // more than a segment holds, and more for one key than a segment takes
				horizon = now + 1000
				for i := range 75 {
					key := fmt.Sprint(max(i, 14))
					deltas[key] = append(deltas[key], AppendDelta(nil, 0, now+rng.Int64N(300), nil, []byte(long)))
				}
			}
			for range rows {
				key, row := fmt.Sprint(rng.IntN(80)), strings.Repeat("r", rng.IntN(3))
				deltas[key] = append(deltas[key], AppendDelta(nil, rng.IntN(2), now+rng.Int64N(300), nil, []byte(row)))
			}
			want, _ := flat.run(now, now-1000, deltas)
			if got, err := packed.run(now, horizon, deltas); err != nil || !slices.Equal(got, want) {
				t.Fatalf("mode %d, batch %d: %d pairs differ from the %d of single values: %v", m, n, len(got), len(want), err)
			}
			keys := packed.segmentKeys()
			if slices.ContainsFunc(keys, func(key string) bool { return state.ShardOf([]byte(key), 4) != 3 }) {
				t.Fatalf("mode %d, batch %d: a segment is in another shard", m, n)
			}
			most, pairs = max(most, len(keys)/2), pairs+len(want)
			if n < 30 || n > 160 { // in between, the directory fills up
				now += rng.Int64N(40)
			}
		}
		if len(flat.nodes) > 0 || most < maxSegments-1 || most > maxSegments || pairs == 0 {
			t.Errorf("mode %d: %d nodes without segments, up to %d segments, %d pairs", m, len(flat.nodes), most, pairs)
		}
		if len(packed.values)+len(packed.nodes) > 0 || packed.wake != plan.NoWake {
			t.Errorf("mode %d: %d values, %d nodes and a timer at %d are left", m, len(packed.values), len(packed.nodes), packed.wake)
		}
	}
}

// Release 5435f998 let a small batch extend a segment, which then has several entries for a key.
func TestExtendedSegmentsAreRead(t *testing.T) {
	s := newJoinShard(Interval{Within: 200, Pairs: true})
	const key, zeros = "\x02 segments\x00\x01\t\x80\x00\x00\x00\x00\x00\x00", "\x00\x00\x00\x00\x00\x00\x00"
	s.wake, s.nodes = 207, map[string][]byte{
		key + "\x00": []byte("\x00\x00\n\f"),
		key + "\x06": []byte("S\x00\x00\x00#\x19\xd3\xc3" + strings.Repeat("\x00", 20) + "#\x19\xd3\xc3"),
		key + "\x08": []byte("\x01k" + strings.Repeat("\x02a\x05"+zeros, 8) + "\x00\x01k\x02b\x06" + zeros + "\x00"),
	}
	out, err := s.run(2, 34, map[string][][]byte{"k": {AppendDelta(nil, 1, 9, nil, []byte("right"))}})
	var got []string
	for _, row := range out {
		m, _ := ReadMatch([]byte(row))
		got = append(got, string(m.Rows[0]))
	}
	if want := strings.Fields("a a a a a a a a b"); err != nil || !slices.Equal(got, want) {
		t.Errorf("matched %q, want %q; error %v", got, want, err)
	}
	if _, err := s.run(1000, 1032, nil); err != nil || len(s.nodes)+len(s.values) > 0 {
		t.Errorf("%d nodes and %d values are left; error %v", len(s.nodes), len(s.values), err)
	}
}

func TestCorruptSegmentsAreRefused(t *testing.T) {
	batchOf := func(side int) map[string][][]byte {
		return map[string][][]byte{"k": slices.Repeat([][]byte{AppendDelta(nil, side, 5, nil, []byte("row"))}, minSegmentRows)}
	}
	for row := range 3 { // the directory, the index, the entries
		s := newJoinShard(Interval{Within: 10, Pairs: true})
		if _, err := s.run(0, 100, batchOf(0)); err != nil {
			t.Fatal(err)
		}
		key := s.segmentKeys()[row]
		s.nodes[key] = s.nodes[key][:len(s.nodes[key])-1]
		if _, err := s.run(0, 100, batchOf(1)); err == nil || !strings.Contains(err.Error(), "a segment") {
			t.Errorf("with row %d cut off: %v", row, err)
		}
	}
}
