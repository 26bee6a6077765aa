package enginetest_test

import (
	"os"
	"slices"
	"sync"
	"testing"

	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/internal/operate/retest"
)

var seenBuyers sync.Map

func markFirst(p purchase) purchase {
	_, seen := seenBuyers.LoadOrStore(p.Buyer, true)
	return withPrices(p, oneIf(!seen))
}

func countFirstPurchases(s purchases) {
	engine.UpdateByKey(engine.GroupBy(engine.Map(s, markFirst), idOf), "firsts", func(k *keyedNumber, p purchase) error {
		k.Set(p.Prices[0])
		return nil
	})
}

func TestASetOfSeenKeysIsFound(t *testing.T) {
	const named = `function: +enginetest_test\.markFirst`
	batches := purchasesOf(4, slices.Repeat([]string{"ann", "bob", "eve"}, 4)...)
	t.Run("by the check alone", func(t *testing.T) {
		seenBuyers.Clear()
		verdictOn(t, inSource(t, countFirstPurchases), batches).expectFailure("a global variable", named)
	})
	t.Run("after an earlier check has filled it", func(t *testing.T) {
		for range 2 {
			verdictOn(t, inSource(t, countFirstPurchases), batches).expectFailure("a global variable", named)
		}
	})
	t.Run("after a run on which the test insists", func(t *testing.T) {
		seenBuyers.Clear()
		build := inSource(t, countFirstPurchases)
		var firsts int64
		for _, n := range enginetest.State[int64, int64](enginetest.Run(t, build(), batches...), "firsts") {
			firsts += n
		}
		if firsts != 3 {
			t.Fatalf("%d first purchases", firsts)
		}
		verdictOn(t, build, batches).expectFailure("a global variable", named)
	})
	t.Run("without a child process", func(t *testing.T) {
		t.Setenv(retest.InProcessVar, "1")
		seenBuyers.Clear()
		verdictOn(t, inSource(t, countFirstPurchases), batches).expectFailure("a global variable")
	})
}

// numbered is a record whose decoder looks at a global set. No check observes a decoder.
type numbered struct{ IsFirst bool }

func (n *numbered) UnmarshalJSON(text []byte) error {
	_, seen := seenBuyers.LoadOrStore(string(text), true)
	n.IsFirst = !seen
	return nil
}

func TestASetInADecoderIsFound(t *testing.T) {
	verdictOf(t, func() *engine.Pipeline {
		p := engine.New("numbered")
		s := engine.From(p, "purchases", file.Paths("purchases.jsonl"), codec.StdJSON[numbered]())
		engine.Latest(s, "stored", func(n numbered) bool { return n.IsFirst })
		return p
	}).expectFailure("a global variable")
}

func isChild() bool { return os.Getenv("TRIDENTD_TEST_JOB") != "" }

func TestAChildThatDoesNotReachTheCheckFailsIt(t *testing.T) {
	if isChild() {
		t.Fatal("the port is in use")
	}
	verdictOf(t, inSource(t, store)).expectFailure("has not reached", "the port is in use", "TRIDENTD_TEST_IN_PROCESS=1")
	t.Setenv(retest.InProcessVar, "1")
	verdictOf(t, inSource(t, store)).expectSuccess()
}

// A child fills the cache in another order before the test's own run, whose results then end the test.
func TestACacheThatStopsTheChildFailsTheCheck(t *testing.T) {
	clear(buyerIDs.byName)
	batches := purchasesOf(2, "ann", "bob")
	build := inSource(t, func(s purchases) { inMap(s, "result", cachedID) })
	enginetest.Run(t, build(), batches...)
	if id := cachedID(purchase{Buyer: "ann"}); id != 0 {
		t.Fatalf("ann has the id %d", id)
	}
	verdictOn(t, build, batches).expectFailure("has not reached", "ann has the id 1", "global variable")
}
