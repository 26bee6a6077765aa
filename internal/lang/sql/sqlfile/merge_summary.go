package sqlfile

import (
	"strings"
	"sync/atomic"

	"github.com/tridentd/tridentd/internal/lang/sql/parse"
)

// Merging and ordering an import needs only what each statement declares and reads. Successive imports have nearly the
// same statements, so only the new ones are parsed for that.

// summaries has the statements of each piece of an import, by the piece's text. Their lines count from its start.
type summaries map[string][]*mergedStatement

// lastSummaries has those of the latest import. They are immutable.
var lastSummaries atomic.Pointer[summaries]

// summarize returns the statements of an import's text, without their syntax trees.
func summarize(text string) (all []*mergedStatement) {
	var known summaries
	if last := lastSummaries.Load(); last != nil {
		known = *last
	}
	found := make(summaries, len(known))
	for lines := 0; text != ""; {
		piece, statements := known.firstPiece(text)
		if piece != text { // the last piece need not end with a statement
			found[piece] = statements
		}
		for _, s := range statements {
			s = new(*s)
			s.line += lines
			all = append(all, s)
		}
		lines += strings.Count(piece, "\n")
		text = text[len(piece):]
	}
	lastSummaries.Store(&found)
	return all
}

// firstPiece returns a short prefix of a text that consists of whole statements and whole lines. A semicolon can also be
// in a string, a comment or the body of a function, so it doubles the prefix until the parser confirms its end.
func (known summaries) firstPiece(text string) (piece string, statements []*mergedStatement) {
	for {
		_, rest, _ := strings.Cut(text[min(2*len(piece), len(text)):], ";\n")
		piece = text[:len(text)-len(rest)]
		if statements, isKnown := known[piece]; isKnown {
			return piece, statements
		}
		f, errs := parse.Script("", []byte(piece))
		if rest == "" || len(errs) == 0 && endsWithStatement(f) { // they were valid when they were imported
			statements = statementsOf(f)
			for _, s := range statements {
				s.node = nil
			}
			return piece, statements
		}
	}
}

// endsWithStatement reports whether the last statement of a file is followed by just its semicolon.
func endsWithStatement(f *parse.File) bool {
	if len(f.Statements) == 0 {
		return false
	}
	last := f.Statements[len(f.Statements)-1]
	return strings.TrimSpace(f.Text[last.StmtLocation+last.StmtLen:]) == ";"
}
