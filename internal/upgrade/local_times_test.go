package upgrade_test

import (
	"errors"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/upgrade"
	"github.com/tridentd/tridentd/txstate"
)

const withLocalTimes = `SET timezone = 'Europe/Berlin';
	CREATE TABLE t (at timestamp) WITH (connector = 'file', paths = 'f', format = 'json');
	CREATE TABLE other (n int) WITH (connector = 'file', paths = 'g', format = 'json');
	CREATE MATERIALIZED VIEW latest AS SELECT max(at) AS at FROM t;
	CREATE MATERIALIZED VIEW total AS SELECT sum(n) AS n FROM other`

// refusalOfLocalTimes runs withLocalTimes on some input, and examines its store. Unless failure is nil, the sources then
// fail to open.
func refusalOfLocalTimes(t *testing.T, input string, failure error) *batch.Error {
	t.Helper()
	p := newProject(t, "p.sql", withLocalTimes)
	p.put("f", input)
	p.put("g", `{"n":1}`)
	p.run(nil)
	db := p.open()
	s := p.aged(db, always(txstate.Semantics10))
	if failure != nil {
		for _, source := range s.Plan.Sources {
			source.Open = func(plan.Env) (emitter.Emitter, error) { return nil, failure }
		}
	}
	findings, err := upgrade.Examine(t.Context(), s)
	p.must(errors.Join(err, db.Close()))
	for _, f := range findings {
		if f.Step == "local-times" {
			return f.Refusal
		}
	}
	return nil
}

func TestASourceThatHasReadNothingHasNoDoubtfulTimes(t *testing.T) {
	t.Parallel()
	if refusal := refusalOfLocalTimes(t, "", nil); refusal != nil {
		t.Error(refusal)
	}
}

func TestAnUnavailableSourceOnlyDelaysTheCheckOfItsTimes(t *testing.T) {
	t.Parallel()
	for _, kind := range []batch.Kind{batch.Transient, batch.Permanent} {
		failure := batch.NewError(kind, batch.CodeUnavailable, "open", errors.New("it fails"), "")
		if refusal := refusalOfLocalTimes(t, `{"at":"2026-03-01 12:00:00"}`, failure); refusal == nil || refusal.Kind != kind {
			t.Errorf("after a %s failure, the refusal is %v", kind, refusal)
		}
	}
}
