//go:build !record

package compat

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

// A run is killed before one of its writes, and the next run must end with the rows of an undisturbed upgrade. With --full
// that is done for every write of the run.
func TestAnUpgradeCanBeKilledAtEveryWrite(t *testing.T) {
	t.Parallel()
	for name, kills := range map[string]int{
		"5435f998/fault-keys":            2,
		"5435f998/fault-recorded-values": 3,
		"b338e9e1/kafka-journal":         1,
		"2442aadc/kafka-cluster":         1,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			whole := unpackOutdated(t, name)
			var log strings.Builder
			cmd := whole.command(strings.Fields(runLine)...)
			cmd.Stderr = &log
			writes, err := killBeforeWrite(cmd, 0)
			check(t, err)
			if !strings.Contains(log.String(), "the upgrade is applied") {
				t.Fatalf("the run has not upgraded the store:\n%s", &log)
			}
			whole.resume()
			want := whole.readAll()

			numbers := rand.New(rand.NewPCG(testenv.Seeds(t, 1)[0], 0)).Perm(writes)
			if !testenv.Full() {
				numbers = numbers[:kills]
			}
			for _, number := range numbers {
				t.Run(fmt.Sprint(number+1), func(t *testing.T) {
					t.Parallel()
					w := unpackOutdated(t, name)
					_, err := killBeforeWrite(w.command(strings.Fields(runLine)...), number+1)
					check(t, err)
					w.do(runLine)
					w.resume()
					for table, got := range w.readAll() {
						if d := difference(got, want[table], w.Volatile[table]); d != "" {
							t.Errorf("%s: %s", table, d)
						}
					}
				})
			}
		})
	}
}

// readAll returns the rows of all that the release has read after resuming, except for the ledger.
func (w *workspace) readAll() tables {
	all := tables{}
	for _, table := range slices.Sorted(maps.Keys(w.Resumed)) {
		if table != ledgerTable {
			all[table] = w.read(table)
		}
	}
	return all
}
