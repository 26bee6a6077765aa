package compat

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/diff"
	"github.com/rogpeppe/go-internal/txtar"

	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/programs/flights"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/programs/operators"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/programs/orders"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/programs/ownsink"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/programs/reach"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/programs/readings"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/programs/relay"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/programs/sessions"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/programs/totals"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/programs/trending"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/programs/words"
	"github.com/tridentd/tridentd/spec"
)

const (
	examplesDir  = "../../../examples"
	pipelinesDir = "testdata/pipelines"
	plansFile    = "plans.txtar"
)

// plans returns the plan hash, followed by the text that it covers, of every example and of this package's pipelines.
func plans(t *testing.T) map[string][]byte {
	t.Helper()
	cluster := kafka.New("127.0.0.1:1") // a plan contacts no server
	pipelines := map[string]*engine.Pipeline{
		"flights":   flights.Flights(),
		"letters":   operators.Letters(),
		"operators": operators.Operators(),
		"orders":    orders.Orders(),
		"ownsink":   ownsink.Stock(&ownsink.File{Path: "stock.bolt"}),
		"reach":     reach.Reach(),
		"readings":  readings.Readings("out"),
		"relay":     relay.Relay(cluster),
		"sessions":  sessions.Sessions(),
		"totals":    totals.Totals("postgres://127.0.0.1:1/shop"),
		"trending":  trending.Trending(),
		"words":     words.Words(cluster),
	}
	all := map[string][]byte{}
	for name, p := range pipelines {
		pl, err := p.Plan()
		check(t, err)
		all[name+".go"] = fmt.Appendf(nil, "%016x\n%s\n", pl.Sum(), pl.Text)
	}

	// Only the names, types and purity of the functions that visits.yaml calls enter its plan.
	options := spec.Options{Env: func(string) (string, bool) { return "", false }, Functions: []spec.Func{
		spec.Function("family", func(*string) *string { return nil }, spec.Pure),
		spec.Function("section", func(string) (string, error) { return "", nil }, spec.Pure),
		spec.Function("chosen", func(*spec.Call, int64) bool { return false }, spec.OfBatch),
	}}
	for _, pattern := range []string{examplesDir + "/*/*.yaml", pipelinesDir + "/*.yaml"} {
		files, err := filepath.Glob(pattern)
		check(t, err)
		for _, file := range files {
			if strings.HasSuffix(file, "_test.yaml") {
				continue
			}
			p, err := spec.Load(file, options)
			check(t, err)
			pl, err := releasedPlan(p)
			check(t, err)
			all[filepath.Base(file)] = fmt.Appendf(nil, "%016x\n%s\n", pl.Sum(), pl.Text)
		}
	}
	return all
}

func TestPlanHashesOfTheRelease(t *testing.T) {
	t.Parallel()
	got, recorded := plans(t), txtar.Parse(readFile(t, releaseDir, plansFile)).Files
	if len(recorded) == 0 {
		t.Fatalf("%s is empty", plansFile)
	}
	for _, want := range recorded {
		if d := diff.Diff("release", want.Data, "this tree", got[want.Name]); d != nil {
			t.Errorf("the plan of %s changed:\n%s", want.Name, d)
		}
	}
}
