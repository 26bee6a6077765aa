package edits

import (
	"fmt"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

func TestMain(m *testing.M) { e2e.Main(m) }

func TestAnEditLosesNoHistory(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name       string
		language   language
		deployment deployment
		fullSeeds  int // any other run has one
		edits      int
	}{
		{"sql", plainSQL, oneProcess, 30, 8},
		{"yaml", inYAML, oneProcess, 20, 8},
		{"sql_standby", plainSQL, standby, 10, 3},
		{"sql_cluster", plainSQL, cluster, 10, 3},
		{"yaml_cluster", inYAML, cluster, 10, 3},
		{"bounded", boundedSQL, oneProcess, 10, 8},
		{"bounded_cluster", boundedSQL, cluster, 10, 2},
	} {
		seeds := 1
		if testenv.Full() {
			seeds = c.fullSeeds
		}
		for _, seed := range testenv.Seeds(t, seeds) {
			t.Run(fmt.Sprint(c.name, "/", seed), func(t *testing.T) {
				t.Parallel()
				w := newWorld(t, seed, c.language, c.deployment)
				for range c.edits {
					w.expire()
					w.deploy(w.nextVersion())
					w.check()
					if w.rand.IntN(4) == 0 {
						w.deleteCustomer()
						w.check()
					}
				}
			})
		}
	}
}
