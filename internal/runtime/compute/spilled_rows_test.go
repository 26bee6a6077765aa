package compute

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/base/spill/spilltest"
	"github.com/tridentd/tridentd/internal/op/longlist"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

const scriptShards = 2

// scriptKey returns a key that begins with a letter. It is in shard 0, except for z.
func scriptKey(letter string) []byte {
	shard := 0
	if letter == "z" {
		shard = 1
	}
	key := []byte(letter)
	for state.ShardOf(key, scriptShards) != shard {
		key = append(key, '.')
	}
	return key
}

// runOutputScript makes the calls of a script to the output of shard 0, and describes the resulting write set. Unless
// spills is set, all writes stay in memory.
func runOutputScript(t *testing.T, script string, spills bool) []string {
	t.Helper()
	space := spilltest.Space(t, 64<<20)
	rows := &plan.State{Schema: state.Schema{Name: "rows"}, Appends: true}
	exchange := &plan.Exchange{Kind: &plan.Process{State: new(plan.State), Output: rows}}
	w := &shardWorker{shardBatch: shardBatch{
		ctx: t.Context(), job: &Job{Space: space}, exchange: exchange,
		stages: &Stages{Program: &Program{plan: new(plan.Plan), Shards: scriptShards}, long: new(longlist.Known)},
	}}
	w.growth.Begin(0, 1, 0)
	longList := &overlay{shards: [][]state.Write{{{Op: state.Merge, Key: scriptKey("l")}}, nil}}
	w.old.output = &view{overlays: []*overlay{longList}}
	shards := []shardOutput{{account: space.Account()}}
	output := &operatorOutput{worker: w, keys: &keyWorker{keyBatch: keyBatch{out: &shards[0]}}}
	for i, call := range strings.Split(script, ", ") {
		verb, letter, _ := strings.Cut(call, " ")
		key := scriptKey(letter)
		value := fmt.Append(nil, "value ", i)
		switch verb {
		case "spill":
			if spills {
				w.spill(&shards[0])
			}
		case "put":
			output.Put(key, value)
		case "putNil":
			output.Put(key, nil)
		case "delete":
			output.Delete(key)
		case "putAs":
			output.PutAs(key, value, []byte("short"))
		case "extend":
			if _, err := output.Extend(key, [][]byte{value}); err != nil {
				t.Fatal(err)
			}
		default:
			t.Fatalf("unknown call %q", call)
		}
		clear(key) // operators reuse their buffers
		clear(value)
	}
	out := &stateOutput{Writes: Writes{Overlays: Overlays{}, space: space}}
	out.collect(exchange, shards, scriptShards)
	return describeWrites(t, out.SetOf("rows"))
}

func describeWrites(t *testing.T, set *state.WriteSet) []string {
	t.Helper()
	lines := []string{fmt.Sprintf("%d writes, digest %x", set.Writes, set.Digest)}
	for shard := range set.Shards {
		for piece, err := range set.Pieces(shard) {
			if err != nil {
				t.Fatal(err)
			}
			for _, w := range piece {
				lines = append(lines, fmt.Sprintf("shard %d: %v %s=%s", shard, w.Op, w.Key, w.Value))
			}
		}
	}
	return lines
}

func TestWritesToASpilledOutputEqualThoseInMemory(t *testing.T) {
	for _, script := range []string{
		"put a, spill, put b, delete c, putNil d",
		"spill, put b, put a, put c",
		"spill, put a, put a",
		"spill, put a, put z",
		"put b, put a, put c, spill, put c",
		"spill, put b, put a, put c, spill, put c, spill, delete c",
		"spill, put a, putAs b, put c",
		"spill, put a, putAs a, spill, put b",
		"spill, put a, extend l, put m",
		"spill, put m, extend l, spill, put n",
	} {
		got := runOutputScript(t, script, true)
		want := runOutputScript(t, script, false)
		if !slices.Equal(got, want) {
			t.Errorf("%s:\n got %q\nwant %q", script, got, want)
		}
	}
}

func TestPuttingANilValueDoesNotDelete(t *testing.T) {
	put := runOutputScript(t, "spill, putNil a", true)
	if deleted := runOutputScript(t, "spill, delete a", true); slices.Equal(put, deleted) {
		t.Errorf("both calls give %q", put)
	}
}

func TestADirectWriteDoesNotOvertakeOneInMemory(t *testing.T) {
	out := shardOutput{account: spilltest.Space(t, 1<<20).Account()}
	out.spill(nil, 1)
	if !out.spillInOrder(writeOf([]byte("a"), nil), 1) {
		t.Error("the first write was refused")
	}
	out.rows = append(out.rows, writeOf([]byte("b"), []byte("earlier")))
	if out.spillInOrder(writeOf([]byte("b"), nil), 1) {
		t.Error("a write was spilled before an earlier one of its key")
	}
}
