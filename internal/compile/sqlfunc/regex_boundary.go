package sqlfunc

import (
	"io"
	"regexp/syntax"
	"strings"
	"unicode/utf8"
)

// Go's engine finds word boundaries only next to the letters and digits of ASCII. For any other text, a search puts two
// marks at each position, including both ends. The first describes the character before that position, and the second
// the one after it. The engine then tests its boundaries and anchors between those marks:
//
//	é,  becomes  \n a é z < , > \n
//
// The converted pattern reads a first mark, then three characters for each one of the original, and then a second mark.
// It must not mistake a character of the text for a mark. First marks (z >) and second marks (a <) use different
// characters, so a match that begins at the wrong place finds the wrong kind of mark, and fails.

// The marks for a word character, for any other character, and for an end of the text.
const (
	firstMarks  = "z>\n"
	secondMarks = "a<\n"
)

// markedScale is the number of bytes that a markedText reports for each byte of the original, including the marks. An
// offset in the original is therefore the quotient of any offset before, between or after the marks of its position.
const markedScale = 4

// markedPattern converts a valid pattern of Go's engine to one that finds the same matches in a markedText.
func markedPattern(pattern string) string {
	first, _ := syntax.Parse("["+firstMarks+"]", syntax.Perl)
	second, _ := syntax.Parse("["+secondMarks+"]", syntax.Perl)
	var mark func(n *syntax.Regexp) *syntax.Regexp
	mark = func(n *syntax.Regexp) *syntax.Regexp {
		marked := &syntax.Regexp{Op: syntax.OpConcat}
		switch n.Op {
		case syntax.OpLiteral:
			for _, r := range n.Rune {
				marked.Sub = append(marked.Sub, second, &syntax.Regexp{Op: n.Op, Flags: n.Flags, Rune: []rune{r}}, first)
			}
		case syntax.OpCharClass, syntax.OpAnyChar, syntax.OpAnyCharNotNL:
			marked.Sub = []*syntax.Regexp{second, n, first}
		case syntax.OpBeginText:
			marked.Op = syntax.OpBeginLine
		case syntax.OpEndText:
			marked.Op = syntax.OpEndLine
		default:
			marked = n
			for i, sub := range n.Sub {
				n.Sub[i] = mark(sub)
			}
		}
		return marked
	}
	tree, _ := syntax.Parse(pattern, syntax.Perl)
	whole := syntax.Regexp{Op: syntax.OpConcat, Sub: []*syntax.Regexp{first, mark(tree), second}}
	return whole.String()
}

// needsMarks reports whether Go's engine could find other word boundaries in a text than PostgreSQL.
func (s search) needsMarks(text string) bool {
	return s.marked != nil && strings.ContainsFunc(text, func(r rune) bool { return r >= utf8.RuneSelf })
}

// nextMarked is search.next for a text that needs marks.
func (s search) nextMarked(text string, from int) []int {
	at := s.marked.FindReaderSubmatchIndex(s.markedFrom(text, from))
	for i := range at {
		if at[i] >= 0 {
			at[i] = from + at[i]/markedScale
		}
	}
	return at
}

// markedFrom returns the markedText that begins at an offset.
func (s search) markedFrom(text string, from int) *markedText {
	return &markedText{search: s, text: text, at: from}
}

// markedText reads a text with the marks of each position, and checks the limit of the search at each character.
type markedText struct {
	search search
	text   string
	at     int // the offset of the present position
	marks  int // how many of its marks have been read
}

// ReadRune implements io.RuneReader.
func (t *markedText) ReadRune() (r rune, size int, err error) {
	t.marks++
	if t.marks == 1 {
		r, size = utf8.DecodeLastRuneInString(t.text[:t.at])
		return t.markOf(r, size, firstMarks), 1, nil
	}
	r, size = utf8.DecodeRuneInString(t.text[t.at:])
	if t.marks == 2 {
		return t.markOf(r, size, secondMarks), 1, nil
	}
	if size == 0 {
		return 0, 0, io.EOF
	}
	t.search.Spend(t.search.instructions())
	t.at += size
	t.marks = 0
	return r, markedScale*size - 2, nil
}

// markOf chooses one of three marks for a character. size is 0 at an end of the text.
func (t *markedText) markOf(r rune, size int, marks string) rune {
	switch {
	case size == 0:
		return rune(marks[2])
	case t.search.isWord(r):
		return rune(marks[0])
	}
	return rune(marks[1])
}
