package cache

import (
	"fmt"
	"testing"

	"github.com/tridentd/tridentd/state"
)

// The scan has seen the first of the commits that overlap it, and not the second.
func TestAQueueScanCatchesUp(t *testing.T) {
	set := func(key string) state.Write { return state.Write{Op: state.Set, Key: []byte(key)} }
	del := func(key string) state.Write { return state.Write{Op: state.Delete, Key: []byte(key)} }
	setOf := func(writes ...state.Write) *state.WriteSet {
		return &state.WriteSet{Shards: [][]state.Write{writes[1:], writes[:1]}}
	}
	var q queues
	scan := q.begin([]byte("a"), []byte("z"))
	q.commit(setOf(set("b"), set("c"), del("d")))
	q.commit(setOf(del("b"), set("d"), set("x")))
	q.end(scan, nil, &queueHead{from: []byte("a"), to: []byte("m"), keys: [][]byte{[]byte("b"), []byte("c"), []byte("e")}, limit: 9})
	if got := fmt.Sprintf("%s", q.get(nil).keys); got != "[c d e]" {
		t.Errorf("the head is %s", got)
	}
}
