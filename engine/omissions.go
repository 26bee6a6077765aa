package engine

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/tridentd/tridentd/internal/base/aggport"
	"github.com/tridentd/tridentd/internal/op/gotype"
	"github.com/tridentd/tridentd/internal/plan"
)

// noteOmissions registers an encoded type, which may be nil. It warns of each field that the encoding leaves out or
// masks, unless another step has.
func (p *Pipeline) noteOmissions(subject string, t reflect.Type, e gotype.Encoding) {
	if t == nil {
		return
	}
	p.types.noteTraits(t, e)
	for _, o := range gotype.Omissions(t, e) {
		w := plan.Warning{
			Subject: subject,
			Text:    fmt.Sprintf("field %s is not stored, because %s", o.Path, o.Cause),
			Remedy:  fmt.Sprintf(`to store it, %s; to leave it out without this warning, tag it trident:"-"`, o.Remedy),
		}
		if o.Masked {
			w.Text = fmt.Sprintf("field %s is stored only as its marshaler shows it, because %s", o.Path, o.Cause)
			w.Remedy = fmt.Sprintf(`to store its real value, which queries then show, %s; `+
				`if it need not come back, tag it trident:"-"`, o.Remedy)
		}
		if !slices.ContainsFunc(p.warnings, func(known plan.Warning) bool { return known.Text == w.Text }) {
			p.warnings = append(p.warnings, w)
		}
	}
}

// noteSent calls noteOmissions for values that pass through an exchange.
func (p *Pipeline) noteSent(e *plan.Exchange, t reflect.Type) {
	p.noteOmissions(e.Name, t, gotype.Wire)
}

// noteCells calls noteOmissions for the values that an aggregation encodes, whether or not they reach a state.
func (p *Pipeline) noteCells(subject string, cells aggport.Types) {
	p.noteOmissions(subject, cells.Result, gotype.Row)
	p.noteOmissions(subject, cells.Input, gotype.Row)
	for _, v := range cells.Values {
		p.noteOmissions(subject, v.Type, gotype.Cell)
	}
}

// noteStored calls noteOmissions for the types in all states.
func (p *Pipeline) noteStored() {
	for _, s := range p.types.states {
		for _, t := range s.types {
			if t.codec != nil {
				p.noteOmissions("state "+*s.name, t.codec.Go, t.codec.Encoding)
			}
		}
	}
}
