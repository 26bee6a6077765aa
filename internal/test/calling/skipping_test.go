package calling

import (
	"errors"
	"testing"

	"github.com/tridentd/tridentd/engine"
)

// In each case, the rebuild of the state "rebuilt" does not need one of the calls.
func TestASkippedCallDoesNotAffectARebuild(t *testing.T) {
	type stream = engine.Stream[int64]
	type rows = engine.KV[int64, int64]
	numberOf := func(s scored) int64 { return s.N }
	unscored := func(all stream) engine.Stream[scored] {
		return engine.Map(all, func(n int64) scored { return scored{n, -1} })
	}
	for name, define := range map[string]func(stream, askFunc){
		"it has the name of the state": func(all stream, ask askFunc) {
			keep(unscored(all), "rebuilt")
			keep(engine.Call(all, "rebuilt", modulo7, ask, score), "other")
		},
		"its state has the name of a needed call": func(all stream, ask askFunc) {
			keep(engine.Call(all, "risk", modulo7, ask, score), "rebuilt")
			keep(engine.Call(all, "other", modulo7, ask, score), "risk")
		},
		"it follows a persist": func(all stream, ask askFunc) {
			store := func(_ *engine.Batch, values []int64, st *rows, emit func(int64)) (err error) {
				for _, n := range values {
					err = errors.Join(err, st.Set(n, n))
					emit(n)
				}
				return err
			}
			keep(engine.Call(engine.PartitionPersistEmit(all, "rebuilt", store), "risk", modulo7, ask, score), "other")
		},
		"a join expects its results": func(all stream, ask askFunc) {
			keep(unscored(all), "rebuilt")
			scores := engine.Call(all, "risk", modulo7, ask, score)
			match := func(_ int64, s *scored) scored { return *s }
			keep(engine.BatchLeftJoin(all, scores, itself, numberOf, match), "other")
		},
		"a persist expects its results": func(all stream, ask askFunc) {
			keep(unscored(all), "rebuilt")
			both := engine.Merge(engine.Call(all, "risk", modulo7, ask, score), unscored(all).Global())
			engine.PartitionPersist(both, "other", func(_ *engine.Batch, values []scored, st *rows) error {
				if _, ok, _ := st.Get(0); !ok && values[0].Serial < 0 {
					return errors.New("the scores must come first")
				}
				return st.Set(0, 0)
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			build := func(ask askFunc, opts ...engine.PipelineOption) *engine.Pipeline {
				p := engine.New("test", opts...)
				define(numbers(p, 60), ask)
				return p
			}
			dir := t.TempDir()
			want := run(t, build(new(service).ask), in(dir), "rebuilt")
			expect(t, "rows", len(want), 60)
			p := build(stopped, engine.WithMigration(engine.Migration{Name: "again", Rebuild: []string{"rebuilt"}}))
			expect(t, "rebuilt rows", run(t, p, in(dir), "rebuilt"), want)
		})
	}
}
