//go:build realsql

package sqldiff

import (
	"flag"
	"testing"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

// chosenSeeds returns n seeds. They begin at -first if that is given, and otherwise at the run's first seed.
func chosenSeeds(t *testing.T, n uint64) (all []uint64) {
	t.Helper()
	hasFirst := false
	flag.Visit(func(f *flag.Flag) { hasFirst = hasFirst || f.Name == "first" })
	if !hasFirst {
		return testenv.Seeds(t, int(n))
	}
	for i := range n {
		all = append(all, *first+i)
	}
	return all
}
