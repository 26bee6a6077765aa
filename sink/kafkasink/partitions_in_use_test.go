package kafkasink

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/tridentd/tridentd/batch"
)

// growing is a pipeline whose sinks write keys to one topic, which begins with 2 partitions.
type growing struct {
	*electing
	txid  batch.Txid
	notes map[string][]byte // by sink
}

func newGrowing(t *testing.T) *growing {
	return &growing{electing: newElecting(t), notes: map[string][]byte{}}
}

// start returns the claimed sink of a new run.
func (g *growing) start(name string, deletes bool) *Sink {
	g.cfg.Sink = name
	g.cfg.Deletes = deletes
	s, err := New(g.cfg)
	g.must(err)
	g.t.Cleanup(func() { s.Close(g.t.Context()) })
	for _, note := range g.notes {
		g.must(producer{s}.ConsultNote(note))
	}
	if note := g.notes[name]; note != nil {
		g.must(producer{s}.RestoreNote(note, true))
	}
	g.epoch++
	_, err = s.Claim(g.t.Context(), g.epoch)
	g.must(err)
	g.save(s)
	return s
}

func (g *growing) save(s *Sink) {
	if note := g.savedNote(s); note != nil {
		g.notes[s.cfg.Sink] = note
	}
}

// write commits a row, or a tombstone for nil, and checks over how many partitions the sink spreads its keys.
func (g *growing) write(s *Sink, value []byte, want int32) {
	g.t.Helper()
	g.txid++
	out := g.keyed(g.txid, "out")
	out.Parts[0].Records[0].Value = value
	g.must(s.Prepare(g.t.Context(), out))
	g.must(s.Commit(g.t.Context()))
	g.save(s)
	if l, _ := s.watch.layoutOf("out"); l.KeyPartitions != want {
		g.t.Errorf("sink %s uses %d partitions, want %d", s.cfg.Sink, l.KeyPartitions, want)
	}
}

func (g *growing) growTo12(s *Sink) {
	_, err := kadm.NewClient(s.client).UpdatePartitions(g.t.Context(), 12, "out")
	g.must(err)
}

func (g *growing) expireGroup(s *Sink) {
	_, err := kadm.NewClient(s.client).DeleteGroup(g.t.Context(), Group(s.cfg.Pipeline, s.cfg.Sink))
	g.must(err)
}

func TestARenamedSinkKeepsItsPartitionsIfAnotherUsesMore(t *testing.T) {
	row := []byte("row")
	for name, lose := range map[string]func(*growing, *Sink){
		"with its note and its group": func(*growing, *Sink) {},
		"without notes":               func(g *growing, _ *Sink) { clear(g.notes) },
		"without its group":           (*growing).expireGroup,
	} {
		t.Run(name, func(t *testing.T) {
			g := newGrowing(t)
			upserting := g.start("upserting", true)
			g.write(upserting, row, 2)
			g.growTo12(upserting)
			appending := g.start("appending", false)
			g.write(appending, row, 12)
			g.write(appending, nil, 12)
			lose(g, upserting)
			g.write(g.start("upserting2", true), nil, 2)
			g.write(g.start("appending2", false), nil, 12)
		})
	}
}

func TestARenamedSinkKeepsItsPartitionsBeforeItsNextTombstone(t *testing.T) {
	g := newGrowing(t)
	s := g.start("forwarding", false)
	g.write(s, nil, 2)
	g.growTo12(s)
	renamed := g.start("renamed", false)
	g.write(renamed, []byte("row"), 2)
	g.write(renamed, []byte("row"), 2)
}

func TestAResetAfterTheGroupHasExpiredKeepsThePartitions(t *testing.T) {
	g := newGrowing(t)
	s := g.start("upserting", true)
	g.write(s, []byte("row"), 2)
	g.growTo12(s)
	g.expireGroup(s)
	s = g.start("upserting", true)
	g.must(s.Forget(t.Context()))
	g.save(s)
	g.write(g.start("upserting", true), nil, 2)
}

// Earlier releases have not stored whether a sink deletes, but one whose keys have moved does not.
func TestALayoutThatHasMovedIsTheLastChoice(t *testing.T) {
	precedents := []precedent{
		{storedLayout: storedLayout{KeyPartitions: 12, Moved: true}},
		{storedLayout: storedLayout{KeyPartitions: 4}},
	}
	cfg := Config{Deletes: true}
	if best := slices.MaxFunc(precedents, cfg.comparePrecedents); best.KeyPartitions != 4 {
		t.Errorf("the sink follows %+v", best)
	}
}
