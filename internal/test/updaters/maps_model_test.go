package updaters

import (
	"errors"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/pebblestate"
)

// orderedMap is what engine.MapEntries and its model have in common.
type orderedMap interface {
	Get(int64) (string, bool)
	Set(int64, string)
	Delete(int64)
	Clear()
	Len() int
	All() iter.Seq2[int64, string]
	From(int64) iter.Seq2[int64, string]
	Backward() iter.Seq2[int64, string]
	BackwardFrom(int64) iter.Seq2[int64, string]
}

// goMap is the model. Its keys are between -keyRange and keyRange.
type goMap map[int64]string

const keyRange = 200

func (m goMap) Get(key int64) (string, bool) {
	v, ok := m[key]
	return v, ok
}

func (m goMap) Set(key int64, v string)                         { m[key] = v }
func (m goMap) Delete(key int64)                                { delete(m, key) }
func (m goMap) Clear()                                          { clear(m) }
func (m goMap) Len() int                                        { return len(m) }
func (m goMap) All() iter.Seq2[int64, string]                   { return m.walk(-keyRange, 1) }
func (m goMap) From(key int64) iter.Seq2[int64, string]         { return m.walk(key, 1) }
func (m goMap) Backward() iter.Seq2[int64, string]              { return m.walk(keyRange, -1) }
func (m goMap) BackwardFrom(key int64) iter.Seq2[int64, string] { return m.walk(key, -1) }

func (m goMap) walk(from, step int64) iter.Seq2[int64, string] {
	return func(yield func(int64, string) bool) {
		for key := from; -keyRange <= key && key <= keyRange; key += step {
			if v, ok := m[key]; ok && !yield(key, v) {
				return
			}
		}
	}
}

// exercise uses some maps at random, and returns a hash of all that it has read.
func exercise(seed int64, all ...orderedMap) (hash int64) {
	random := rand.New(rand.NewPCG(uint64(seed), 2))
	anyKey := func() int64 { return random.Int64N(100) - 50 }
	anyValue := func() string { return strings.Repeat("x", random.IntN(20)) }
	note := func(n int) { hash = (31*hash + int64(n)) % 1_000_000_007 }
	for range 6 {
		m := all[random.IntN(len(all))]
		switch key, op := anyKey(), random.IntN(30); {
		case op == 0:
			m.Clear()
		case op < 5:
			for i := range random.Int64N(30) {
				m.Set(key+i, anyValue())
			}
		case op < 10:
			m.Set(key, anyValue())
		case op < 13:
			m.Delete(key)
		case op < 16:
			note(m.Len())
		case op < 20:
			if v, ok := m.Get(key); ok {
				note(len(v))
			}
		default:
			ranges := []iter.Seq2[int64, string]{m.All(), m.From(key), m.Backward(), m.BackwardFrom(key)}
			for key, v := range ranges[random.IntN(len(ranges))] {
				note(int(key))
				note(len(v))
				switch op % 4 {
				case 0:
					m.Delete(key)
				case 1:
					m.Set(anyKey(), v)
					m.Delete(anyKey())
				}
				if random.IntN(12) == 0 {
					break
				}
			}
		}
	}
	return hash
}

// One name is a prefix of the other.
var (
	mapA  = engine.NewKeyedMap[int64, string]("a")
	mapAB = engine.NewKeyedMap[int64, string]("ab")
)

func exerciseKey(k *keyed, c command) error {
	if c.Delete {
		k.Delete()
	}
	k.Emit(result{k.Key(), exercise(c.N, mapA.Of(k), mapAB.Of(k))})
	switch {
	case c.Fail && c.N%2 == 0:
		panic("unlucky")
	case c.Fail:
		return errors.New("unlucky")
	}
	return nil
}

func exercising(inTimeOrder bool) *engine.Pipeline {
	update := engine.UpdateByKey[string, account, command, result]
	if inTimeOrder {
		update = engine.UpdateInTimeOrder[string, account, command, result]
	}
	p := engine.New("test")
	in := engine.From(p, "in", countingSource(1), codec.JSON[command]())
	in = in.EventTime(func(c command) time.Time { return second(c.second()) }, 0)
	table, results := update(engine.GroupBy(in, keyOf), "x", exerciseKey)
	table.Maps(mapA, mapAB)
	engine.To(results.OnBadRecord(engine.Skip), "results", target[result]{})
	return p
}

// randomExercises returns batches whose records ascend in time, and the hashes that Go's maps give for each key.
func randomExercises(seed uint64, batches, records int) (rounds []round, hashes map[string][]int64) {
	random := rand.New(rand.NewPCG(seed, 3))
	hashes = map[string][]int64{}
	stored := map[string][2]goMap{}
	for i := range batches {
		r := round{clock: int64(i * records)}
		for n := range int64(records) {
			c := command{
				Key: fmt.Sprint("key", random.IntN(2)*random.IntN(100)), N: 1000*(r.clock+n) + random.Int64N(1000),
				Delete: random.IntN(30) == 0, Fail: random.IntN(5) == 0, Set: []int64{}, Cancel: []int64{},
			}
			r.partitions[0] = append(r.partitions[0], c)
			if c.Fail {
				continue
			}
			if _, known := stored[c.Key]; !known || c.Delete {
				stored[c.Key] = [2]goMap{{}, {}}
			}
			hashes[c.Key] = append(hashes[c.Key], exercise(c.N, stored[c.Key][0], stored[c.Key][1]))
		}
		rounds = append(rounds, r)
	}
	return append(rounds, round{clock: int64(batches * records)}), hashes
}

func TestMapsAgainstGoMaps(t *testing.T) {
	for name, inTimeOrder := range map[string]bool{"arrival": false, "time": true} {
		t.Run(name, func(t *testing.T) {
			for _, seed := range testenv.Seeds(t, 1) {
				rounds, want := randomExercises(seed, 5, 200)
				got := enginetest.Run(t, exercising(inTimeOrder), inputsOf(rounds)...)
				expect(t, "reads", hashesIn(wholeOutput(got, "results")), want)

				in, pl, db := scriptOf(t, exercising(inTimeOrder), rounds)
				spilling := scripted.Circumstances{Procs: 3, Pending: 3, Wire: true, Spill: 16 << 10}
				must(0, in.Run(t.Context(), pl, db, spilling))
				for i, e := range must(scripted.Entries(t.Context(), db)) {
					expect(t, "output with spilling", e.Sinks, got.Entries[i].Sinks)
					expect(t, "digests with spilling", e.States, got.Entries[i].States)
				}
				expect(t, "difference on slots", must(in.OnSlots(t.Context(), pl, db, 3, spilling)), "")
			}
		})
	}
}

// Shards are loaded in the background, and earlier batches commit to them while a batch reads them.
func TestMapsInResidentShards(t *testing.T) {
	rounds, hashes := randomExercises(1, 40, 25)
	want := enginetest.Run(t, exercising(false), inputsOf(rounds)...)
	expect(t, "reads", hashesIn(wholeOutput(want, "results")), hashes)

	in, pl, plain := scriptOf(t, exercising(false), rounds)
	db := must(pebblestate.Open(t.Context(), pebblestate.Options{
		Dir: "data", FS: vfs.NewMem(), Pipeline: pl.Name, Shards: plain.Shards(), CreateIfMissing: true, ResidentBytes: 16 << 20,
	}))
	t.Cleanup(func() { must(0, db.Close()) })
	db.NoteBacklog(1, true)
	must(0, in.Run(t.Context(), pl, db, scripted.Circumstances{Procs: 3, Pending: 3}))
	got := must(scripted.Entries(t.Context(), db))
	for i, e := range want.Entries {
		expect(t, "output", got[i].Sinks, e.Sinks)
	}
}

func TestMapsWithCrashesAndBacklogs(t *testing.T) {
	build := func() *engine.Pipeline { return exercising(true) }
	rounds, _ := randomExercises(1, 2, 12)
	enginetest.Deterministic(t, build, inputsOf(rounds)...)
	enginetest.Backlog(t, build, inputsOf(rounds)...)
}

func TestAFailedTimerRestoresALargeMap(t *testing.T) {
	want := goMap{}
	for i := range int64(3000) {
		want[i] = fmt.Sprintf("%0100d", i)
	}
	fill := func(k *keyed, c command) error {
		for _, key := range slices.Sorted(maps.Keys(want)) {
			mapA.Of(k).Set(key, want[key])
		}
		for _, at := range c.Set {
			k.SetTimer(second(at))
		}
		return nil
	}
	var intact []bool
	destroy := func(k *keyed, _ time.Time) error {
		m := mapA.Of(k)
		intact = append(intact, m.Len() == len(want) && maps.Equal(maps.Collect(m.All()), want))
		m.Set(0, "first")
		k.Delete()
		m.Set(0, "second")
		m.Set(-1, "new")
		return errors.New("unlucky")
	}
	p := engine.New("test")
	table, results := engine.UpdateByKey(engine.GroupBy(commands(p), keyOf), "x", fill, engine.OnTimer(destroy))
	table.Maps(mapA)
	results.OnBadRecord(engine.Skip)
	in, pl, db := scriptOf(t, p, []round{setting(0, 1, 2, 3), {clock: 2}, {clock: 3}})
	must(0, in.Run(t.Context(), pl, db, scripted.Circumstances{Procs: 1, Pending: 1, Spill: 16 << 10}))
	expect(t, "the map is intact at each timer", intact, []bool{true, true, true})
}
