package fill

import (
	"fmt"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/state"
)

func TestARoundReadsChangesInTheOrderOfTheStore(t *testing.T) {
	const changes = 1000
	w := newLoadWorld(t)
	f := newFollower(Input{Store: w.host, State: "table"})
	defer f.close()
	w.must(f.begin())
	f.end()
	w.insert(changes / 2)
	w.insert(changes / 2)
	w.must(f.begin())
	var read []string
	w.must(f.read(t.Context(), 0, func(key, _, _ []byte) error {
		read = append(read, fmt.Sprintf("%05d %s", state.ShardOf(key, w.host.Shards()), key))
		return nil
	}))
	if len(read) != changes || !slices.IsSorted(read) {
		t.Errorf("the round has read these %d shards and keys: %q", len(read), read)
	}
}
