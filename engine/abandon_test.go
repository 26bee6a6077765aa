package engine_test

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/pebblestate"
)

func abandon(t *testing.T, p *engine.Pipeline, data string) error {
	db, err := pebblestate.Open(t.Context(), pebblestate.Options{Dir: filepath.Join(data, p.Name()), Pipeline: p.Name()})
	if err != nil {
		t.Fatal(err)
	}
	return errors.Join(engine.Abandon(t.Context(), p, db), db.Close())
}

// diesAtSecondCommit is a target's fault: before that commit takes effect, or after.
func diesAtSecondCommit(after bool) func(string, bool) error {
	commits := 0
	return func(op string, done bool) error {
		if op == "commit" && done == after {
			commits++
			if commits == 2 {
				return errDied
			}
		}
		return nil
	}
}

// TestAbandonBesideASink: a batch is cut anew only if no sink holds it.
func TestAbandonBesideASink(t *testing.T) {
	for held, refusal := range map[bool]string{false: "", true: "can't be rolled back"} {
		r := newSinkRun(t, 40)
		r.targets["out"].m.Fault = diesAtSecondCommit(held)
		must(t, r.run(), "the process dies here")
		must(t, abandon(t, r.pipeline(), r.data), refusal)
		r.opts = append(r.opts, engine.WithBatching(engine.Batching{MaxRecords: 7}))
		must(t, r.run(), "")
		r.exact("out")
	}
}

func TestAbandonBringsTablesBack(t *testing.T) {
	r := newOutsideRun(t, 40)
	r.counted.Fault = diesAtSecondCommit(true)
	must(t, r.run(), "the process dies here")
	must(t, abandon(t, r.pipeline(), r.data), "")
	must(t, r.run(), "") // a table that was still ahead, of nothing recorded, would be refused
	r.equal()
}
