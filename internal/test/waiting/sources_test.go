package waiting

import (
	"context"
	"errors"
	"testing"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
)

// unreliable is a source that says what it holds only while it is up.
type unreliable struct {
	emitter.Surveyed
	isDown bool
}

func (u unreliable) Survey(
	ctx context.Context, id string, framing emitter.Framing, env emitter.Env, q emitter.SurveyQuery,
) ([]emitter.Survey, error) {
	if u.isDown {
		return nil, errors.New("no server responds")
	}
	return u.Surveyed.Survey(ctx, id, framing, env, q)
}

func TestTheInputOfASourceThatDoesNotAnswerMayBeGone(t *testing.T) {
	s := newSite(t)
	source := unreliable{Surveyed: file.Paths(s.path("invoices-*.jsonl"))}
	states := []string{"kept", "removed"}
	s.program = func(p *engine.Pipeline) {
		invoices := engine.From(p, "invoices", source, codec.StdJSON[event]())
		for _, name := range states {
			engine.Aggregate(engine.GroupBy(invoices, keyOf), name, agg.Count[event]("n"))
		}
	}
	s.send(input{"invoices": {someInvoices[0]}})
	states = states[:1]
	lossesOfAFill := func() (texts []string) {
		r, err := s.planOf("--dry-run", "--drop", "removed", "--rebuild", "kept", "--from-input")
		s.check(err)
		for _, l := range r.Losses {
			texts = append(texts, l.String())
		}
		return texts
	}
	s.expect("the losses", lossesOfAFill())
	source.isDown = true
	s.expect("the losses", lossesOfAFill(),
		"state kept would lose history: invoices has not answered, so its earlier records may be gone",
		"state removed loses all its rows")
}
