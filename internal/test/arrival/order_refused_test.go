package arrival

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/deadletter"
	"github.com/tridentd/tridentd/sink/sinktest"
)

// picky refuses the numbers 2 and 3, as a database's constraint would.
type picky struct{ sink.Sink }

func (p picky) Screen(ctx context.Context, out *sink.Output, _ int) (refused []sink.Refusal, _ error) {
	index := 0
	for _, r := range out.All() {
		if text := string(r.Value); text == "2" || text == "3" {
			refused = append(refused, sink.Refusal{Index: index, Cause: "not this one"})
		}
		index++
	}
	if len(refused) > 0 {
		return refused, nil
	}
	return nil, p.Prepare(ctx, out)
}

type letterTarget struct{ to *sinktest.Memory }

func (letterTarget) Describe() string { return "letters" }

func (letterTarget) Encode(l *deadletter.Letter, r *sink.Record) error {
	r.Value = fmt.Appendf(nil, "%s: %s at %d: %.6s", l.Step, l.Partition.Source, l.Offset, l.Value)
	return nil
}

func (t letterTarget) Open(string, string, emitter.Env) (sink.Sink, error) { return t.to.Open() }

// sixEvents returns the path of a file.
func sixEvents(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "events.json")
	var lines []byte
	for n := range 6 {
		lines = fmt.Appendf(lines, `{"n":%d,"account":0,"at":"2026-01-01T00:00:00Z"}`+"\n", n)
	}
	must(0, os.WriteFile(path, lines, 0o600))
	return path
}

// Another source stops on bad records, and so do the later stages.
func TestRefusedRowsFollowThePolicyOfTheirSource(t *testing.T) {
	var out, letters sinktest.Memory
	p := engine.New("order", engine.DeadLetters(letterTarget{&letters}), engine.WithDeadLimit(engine.DeadLimit{Count: 9}))
	s := engine.From(p, "events", file.Paths(sixEvents(t)), codec.JSON[event]())
	first := engine.Dedup(s.Filter(func(e event) bool { return e.N < 2 }), "once", number)
	rest := s.Filter(func(e event) bool { return e.N >= 2 })
	engine.To(engine.Merge(first, rest), "out", target{keyed: true, to: picky{must(out.Open())}})
	engine.Latest(engine.From(p, "strict", file.Paths(sixEvents(t)), codec.JSON[event]()), "known", account)
	must(p.Plan()).Sources[1].OnBad = plan.Stop // only pipeline files have a policy for each source
	if err := engine.Run(t.Context(), p, engine.Options{DataDir: t.TempDir(), UntilCaughtUp: true}); err != nil {
		t.Fatal(err)
	}
	written, dead := must(out.Records(t.Context())), must(letters.Records(t.Context()))
	if len(written) != 4 || len(dead) != 2 {
		t.Errorf("%d rows and %d dead letters, want 4 and 2", len(written), len(dead))
	}
}

func TestRefusedRowsKeepTheirRecords(t *testing.T) {
	path := sixEvents(t)
	var out *sinktest.Memory
	var letters sinktest.Memory
	runWith := func(options ...engine.PipelineOption) error {
		out = new(sinktest.Memory)
		p := engine.New("order", options...)
		s := engine.From(p, "events", file.Paths(path), codec.JSON[event]())
		engine.To(goPaths["dedup"](s), "out", target{keyed: true, to: picky{must(out.Open())}})
		return engine.Run(t.Context(), p, engine.Options{DataDir: t.TempDir(), UntilCaughtUp: true})
	}
	stop := fmt.Sprint(runWith())
	if !strings.Contains(stop, "not this one") || !strings.Contains(stop, "events.json") {
		t.Fatalf("the run ends with %s", stop)
	}
	if err := runWith(engine.DeadLetters(letterTarget{&letters}), engine.WithDeadLimit(engine.DeadLimit{Count: 9})); err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, r := range append(must(out.Records(t.Context())), must(letters.Records(t.Context()))...) {
		got = append(got, string(r.Value))
	}
	// A value that has passed through another stage is shown as the list of its fields.
	const want = `0, 1, 4, 5, sink out: events at 2: [2,0,", sink out: events at 3: {"n":3`
	if got := strings.Join(got, ", "); got != want {
		t.Errorf("got %s\nwant %s", got, want)
	}
}
