package sqlfunc

import (
	"io"
	"regexp"
	"regexp/syntax"
	"unicode/utf8"

	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// A search can take a step for each pair of a character of the text and an instruction of the pattern, and Go's engine
// cannot be interrupted while it searches a string. Under a scalar.Limit, a long search therefore gets its text from a
// reader that checks the limit.

// maxUnchecked is the most steps that a search may take without checking the limit.
const maxUnchecked = 1 << 22

// search is a regular expression as one evaluation uses it.
type search struct {
	*regex
	scalar.Caller
}

// needsChecks reports whether a search that reads so many bytes must check the limit meanwhile.
func (s search) needsChecks(bytes int) bool {
	return s.Limited() && bytes > maxUnchecked/s.instructions()
}

// instructions estimates the size of the compiled pattern.
func (re *regex) instructions() int {
	if re.size == 0 {
		tree, _ := syntax.Parse(re.String(), syntax.Perl) // it has been compiled
		re.size = instructionsOf(tree)
	}
	return re.size
}

func instructionsOf(tree *syntax.Regexp) int {
	n := 1
	if tree.Op == syntax.OpLiteral {
		n = len(tree.Rune)
	}
	for _, sub := range tree.Sub {
		n += instructionsOf(sub)
	}
	return n * max(tree.Min, tree.Max, 1)
}

// matches is regexp.Regexp.MatchString.
func (s search) matches(text string) bool {
	if s.needsMarks(text) {
		return s.marked.MatchReader(s.markedFrom(text, 0))
	}
	if s.needsChecks(len(text)) {
		return s.MatchReader(&checkedText{s, text})
	}
	return s.MatchString(text)
}

// first is regexp.Regexp.FindStringSubmatchIndex.
func (s search) first(text string) []int {
	if s.needsMarks(text) {
		return s.nextMarked(text, 0)
	}
	if s.needsChecks(len(text)) {
		return s.FindReaderSubmatchIndex(&checkedText{s, text})
	}
	return s.FindStringSubmatchIndex(text)
}

// all is regexp.Regexp.FindAllStringSubmatchIndex.
func (s search) all(text string, most int) (matches [][]int) {
	next := s.next
	if s.needsMarks(text) {
		next = s.nextMarked
	} else if !s.needsChecks(len(text) * len(text)) { // the search for each match may read to the end
		return s.FindAllStringSubmatchIndex(text, most)
	}
	for from, previousEnd := 0, -1; from <= len(text) && len(matches) != most; {
		at := next(text, from)
		if at == nil {
			break
		}
		if at[1] != previousEnd { // an empty match right after another one does not count
			matches = append(matches, at)
		}
		previousEnd = at[1]
		if at[1] > from {
			from = at[1]
			continue
		}
		_, size := utf8.DecodeRuneInString(text[from:])
		from += max(size, 1)
	}
	return matches
}

// next returns the first match that begins at or after an offset. Anchors depend on the character before it, so the
// search starts there, with a pattern that skips one character.
func (s search) next(text string, from int) []int {
	if from == 0 {
		return s.FindReaderSubmatchIndex(&checkedText{s, text})
	}
	if s.skipping == nil {
		s.skipping = regexp.MustCompile("(?s:.)(?:" + s.String() + ")")
		if s.longest {
			s.skipping.Longest()
		}
	}
	_, before := utf8.DecodeLastRuneInString(text[:from])
	start := from - before
	at := s.skipping.FindReaderSubmatchIndex(&checkedText{s, text[start:]})
	if at == nil {
		return nil
	}
	for i := range at {
		if at[i] >= 0 {
			at[i] += start
		}
	}
	_, skipped := utf8.DecodeRuneInString(text[at[0]:])
	at[0] += skipped
	return at
}

// checkedText reads a text, and checks the limit at each character.
type checkedText struct {
	search search
	rest   string
}

// ReadRune implements io.RuneReader.
func (t *checkedText) ReadRune() (r rune, size int, err error) {
	if t.rest == "" {
		return 0, 0, io.EOF
	}
	t.search.Spend(t.search.instructions())
	r, size = utf8.DecodeRuneInString(t.rest)
	t.rest = t.rest[size:]
	return r, size, nil
}
