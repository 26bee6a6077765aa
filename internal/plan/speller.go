package plan

import "github.com/tridentd/tridentd/internal/base/phrase"

// Speller returns the speller for the messages about the pipeline. It accepts nil.
func (p *Plan) Speller() phrase.Speller {
	if p == nil {
		return phrase.Speller{}
	}
	s := phrase.Speller{Language: phrase.YAML, Caller: p.Caller}
	if p.Outline != nil {
		s.Language = phrase.SQL
		s.Labels = p.Outline
	} else if p.InGo {
		s.Language = phrase.Go
	}
	return s
}
