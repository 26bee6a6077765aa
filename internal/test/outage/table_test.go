//go:build realkafka || realzk || realsql

package outage

import (
	"flag"
	"maps"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

var cellCount = flag.Int("cells", 0, "run only this many cells, chosen by the first seed; 0 runs all")

// table holds the cells by name, such as "kafka/paused/broker-1". The file of each row adds its own in init. A cell
// starts its own servers, and should take about a minute.
var table = map[string]func(*testing.T){}

// longCells marks the cells that take several minutes. They run only when all cells do.
var longCells = map[string]bool{}

func TestOutage(t *testing.T) {
	if !testenv.Full() {
		t.Skipf("each cell starts several servers; set %s=1", testenv.FullVar)
	}
	names := slices.Sorted(maps.Keys(table))
	if len(names) == 0 {
		t.Fatal("the table has no cell")
	}
	if *cellCount > 0 {
		names = slices.DeleteFunc(names, func(name string) bool { return longCells[name] })
		names = rotate(names, testenv.Seeds(t, 1)[0], *cellCount)
	}
	for _, name := range names {
		t.Run(name, table[name])
	}
}

// rotate chooses n names. They are evenly spaced, so that they tend to come from different rows.
func rotate(names []string, seed uint64, n int) []string {
	first := int(seed % uint64(len(names)))
	chosen := make([]string, min(n, len(names)))
	for i := range chosen {
		chosen[i] = names[(first+i*len(names)/len(chosen))%len(names)]
	}
	return chosen
}
