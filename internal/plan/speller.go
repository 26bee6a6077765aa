package plan

import "github.com/tridentd/tridentd/internal/base/phrase"

// Speller returns the speller for the messages about the pipeline. It accepts nil.
func (p *Plan) Speller() phrase.Speller {
	switch {
	case p == nil:
		return phrase.Speller{}
	case p.Outline != nil:
		return phrase.Speller{Language: phrase.SQL, Labels: p.Outline}
	case p.InGo:
		return phrase.Speller{Language: phrase.Go}
	}
	return phrase.Speller{Language: phrase.YAML}
}
