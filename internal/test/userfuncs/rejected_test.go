package userfuncs

import (
	"slices"
	"testing"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/sink/filesink"
	"github.com/tridentd/tridentd/txstate"
)

// Each bad record is rejected by several tasks, and some records are skipped on request.
func TestRejectedRowsAreTheSameOnDiskAndOnSlots(t *testing.T) {
	for name, options := range map[string][]engine.PipelineOption{
		"skip": {engine.OnBadRecord(engine.Skip)},
		"dead": {engine.DeadLetters(filesink.DeadLetters(t.TempDir())), engine.WithDeadLimit(engine.DeadLimit{Count: 9999})},
	} {
		t.Run(name, func(t *testing.T) {
			runWith := func(c scripted.Circumstances) *outcome {
				p := engine.New("test", options...)
				s := events(p)
				plain(s, fold)
				keep(engine.Map(s, check))
				keepAs(engine.Map(s.Shuffle(2), check), "shuffled")
				keepAs(engine.PartitionAggregate[account](s, fold), "partitions")
				o := prepare(t, p, randomEvents(1))
				second := &o.input.Batches[1]
				for _, r := range second.Ranges {
					second.Skipped = append(second.Skipped, txstate.Location{Partition: r.Partition, Offset: r.Start + 1})
				}
				return o.run(c)
			}
			spilling := scripted.Circumstances{Procs: 2, Pending: 2, Spill: 1, Check: true}
			want := runWith(scripted.Circumstances{})
			got := runWith(spilling)
			got.mustEqual(want)
			if !slices.Equal(got.bad(), want.bad()) {
				t.Errorf("rejected %v, want %v", got.bad(), want.bad())
			}
			if name == "skip" && !slices.ContainsFunc(want.bad(), func(r rejected) bool { return r.step == "skip-record" }) {
				t.Error("no record was skipped")
			}
			if diff, err := want.input.OnSlots(t.Context(), want.plan, want.db, 3, spilling); diff != "" || err != nil {
				t.Errorf("in a cluster: %s %v", diff, err)
			}
		})
	}
}
