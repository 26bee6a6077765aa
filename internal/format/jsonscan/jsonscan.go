// Package jsonscan finds the wanted fields of a JSON object in one pass over its text and checks the whole of it.
//
// A document is accepted exactly if it is one JSON object by RFC 8259 in valid UTF-8, with nothing but white space
// around it and no more than MaxDepth levels: text that isn't wanted is checked as strictly as text that is, so
// that whether a record is bad doesn't depend on which fields a pipeline uses. A wanted field that occurs twice is
// an error, since parsers disagree on which of the two counts. The result is a pure function of the document.
//
// Scan allocates nothing and copies nothing: the fields it finds point into the document and are valid as long as
// that is. Numbers stay text until somebody asks for a type, so no digit is lost.
package jsonscan

import (
	"bytes"
	"encoding/binary"
	"math/bits"
	"slices"
	"strings"
	"unicode/utf8"
)

// MaxDepth is the maximum nesting depth of objects and arrays, counting the outermost one.
const MaxDepth = 512

// Kind is the type of a field's JSON value.
type Kind uint8

const (
	Missing Kind = iota // the object has no such field
	Null
	True
	False
	Number // an integer's text: digits, with an optional minus sign
	Float  // a number with a fraction or an exponent
	String
	Array
	Object
)

var kindNames = [...]string{"missing", "null", "true", "false", "an integer", "a number with a fraction or an exponent", "a string", "an array", "an object"}

func (k Kind) String() string {
	if int(k) < len(kindNames) {
		return kindNames[k]
	}
	return "unknown"
}

// Field is a field's value, pointing into the document.
type Field struct {
	Raw     []byte // a string's content between its quotes; otherwise the value's text
	Kind    Kind
	Escaped bool // the string holds escapes: see Unescape
}

// Span is the location of a field's value: Field.Raw is doc[Start:End].
type Span struct {
	Start, End int
	Kind       Kind
	Escaped    bool
}

// Field returns the value in the document that the span belongs to.
func (s *Span) Field(doc []byte) Field {
	if s.Kind == Missing {
		return Field{}
	}
	return Field{Raw: doc[s.Start:s.End:s.End], Kind: s.Kind, Escaped: s.Escaped}
}

// Scanner scans for one list of fields. It may not be used by several goroutines at once.
type Scanner struct {
	fields []string
	index  map[string]int32
	key    []byte // an unescaped name

	anyCase bool        // see NewAnyCase
	cases   *otherCases // see NewExactFirst
	// hasOtherCases is set from the first member on that cases has matched. Most input has none, and pays nothing.
	hasOtherCases bool

	nested []*Scanner // by field; nil unless Nest has been called
	depth  int        // the number of objects around those that it scans

	spans []Span   // by field
	slots []Span   // begins with spans; see otherCases
	shape []member // the members of the last document; see shape.go
}

// linearFields is the number of fields up to which comparing them one by one is faster than a map.
const linearFields = 6

// New returns a scanner for the given names of the outermost object's members; their order is that of Scan's out.
// It panics if a name is given twice.
func New(fields []string) *Scanner {
	s := &Scanner{fields: slices.Clone(fields), index: make(map[string]int32, len(fields)), spans: make([]Span, len(fields))}
	s.slots = s.spans
	for i, f := range s.fields {
		if _, ok := s.index[f]; ok {
			panic("jsonscan: field " + f + " is given twice")
		}
		s.index[f] = int32(i)
	}
	return s
}

// NewAnyCase is like New, but a name that equals no field matches the first that differs from it only in case.
func NewAnyCase(fields []string) *Scanner {
	s := New(fields)
	s.anyCase = true
	return s
}

// Nest makes each scan pass the value of a field to inner, if that is an object, so that it is read only once. Inner must
// serve no other use. It finds its fields in the whole document: see Found. A field of inner that occurs twice is an error.
func (s *Scanner) Nest(field int, inner *Scanner) {
	if s.nested == nil {
		s.nested = make([]*Scanner, len(s.fields))
	}
	s.nested[field], inner.depth = inner, s.depth+1
}

// Found returns where the fields are in the last object that a nested scanner was given.
func (s *Scanner) Found() []Span { return s.spans }

// Scan validates doc and stores the ith wanted field in out[i], with the Kind Missing if the object lacks it. out must
// have room for all fields. After an error, which is an *Error, its content is undefined.
func (s *Scanner) Scan(doc []byte, out []Field) error {
	spans, err := s.Locate(doc)
	out = out[:len(spans)]
	for i := range spans {
		out[i] = spans[i].Field(doc)
	}
	return err
}

// Locate is like Scan, but returns where the fields are. The spans are valid until the scanner's next use.
func (s *Scanner) Locate(doc []byte) ([]Span, error) {
	end, err := s.object(doc, 0)
	if err != nil {
		return nil, err
	}
	return s.spans, trailing(doc, end)
}

// object reads the object that begins at i, and returns where it ends.
func (s *Scanner) object(doc []byte, i int) (int, error) {
	for k := range s.spans {
		s.spans[k].Kind, s.spans[k].Escaped = Missing, false
	}
	if s.hasOtherCases {
		clear(s.slots[len(s.spans):])
	}
	for n := 0; ; n++ {
		if useVectors && len(doc) >= vectorSize {
			i, n = matchVectors(doc, s.shape, s.slots, i, n)
		} else {
			i, n = matchWords(doc, s.shape, s.slots, i, n)
		}
		if n > 0 && i < len(doc) && doc[i] == '}' {
			i++
			break
		}
		end, closed, err := s.member(doc, i, n)
		if err != nil {
			return end, err
		}
		i = end
		if closed {
			break
		}
	}
	if s.hasOtherCases {
		return i, s.takeOtherCases()
	}
	return i, nil
}

// member reads the n-th member, whose lead begins at i, or the closing brace, and returns where that ends.
func (s *Scanner) member(doc []byte, i, n int) (end int, closed bool, err error) {
	var start int
	var field int32
	if n < len(s.shape) && bytes.HasPrefix(doc[i:], s.shape[n].lead()) {
		start, field = skipSpace(doc, i+len(s.shape[n].lead())), s.shape[n].field
	} else {
		var why reason
		start, closed, why = separator(doc, i, n == 0)
		if closed {
			return start, true, nil
		}
		if why == ok {
			start, field, why = s.name(doc, start)
		}
		if why != ok {
			return 0, false, fail(doc, start, why)
		}
		start = skipSpace(doc, start)
		s.expect(n, doc[i:start], field)
	}
	if s.nested != nil && field >= 0 && s.nested[field] != nil && s.spans[field].Kind == Missing &&
		start < len(doc) && doc[start] == '{' {
		end, err = s.nested[field].object(doc, start)
		s.spans[field] = Span{Start: start, End: end, Kind: Object}
		return end, false, err
	}
	end, kind, escaped, why := value(doc, start, s.depth+1)
	switch {
	case why != ok:
		return 0, false, fail(doc, end, why)
	case field < 0:
	case s.slots[field].Kind != Missing:
		if int(field) < len(s.fields) {
			return 0, false, &Error{Offset: start, Msg: "field " + s.fields[field] + " occurs twice"}
		}
		s.slots[field] = Span{Start: start, Kind: ambiguous}
	case kind == String:
		s.slots[field] = Span{Start: start + 1, End: end - 1, Kind: kind, Escaped: escaped}
	default:
		s.slots[field] = Span{Start: start, End: end, Kind: kind}
	}
	return end, false, nil
}

// separator reads up to a member's name, or past the closing brace.
func separator(doc []byte, i int, first bool) (next int, closed bool, why reason) {
	i = skipSpace(doc, i)
	switch {
	case i == len(doc):
		return i, false, badEnd
	case first && doc[i] != '{':
		return i, false, badDocument
	case first:
		i = skipSpace(doc, i+1)
		if i == len(doc) || doc[i] != '}' {
			return i, false, ok
		}
	case doc[i] == ',':
		return skipSpace(doc, i+1), false, ok
	case doc[i] != '}':
		return i, false, badAfterMember
	}
	return i + 1, true, ok
}

// name reads a member's name and the colon after it.
func (s *Scanner) name(doc []byte, i int) (next int, field int32, why reason) {
	end, escaped, why := key(doc, i)
	if why != ok {
		return end, 0, why
	}
	text := doc[i+1 : end-1]
	if escaped {
		var err error
		if s.key, err = Unescape(s.key[:0], text); err != nil {
			text = nil // half of a surrogate pair: it can't be the name of a wanted field
			field = -1
		} else {
			text = s.key
		}
	}
	if text != nil {
		field = s.find(text)
	}
	next, why = colon(doc, end)
	return next, field, why
}

func (s *Scanner) find(name []byte) int32 {
	if len(s.fields) <= linearFields {
		for i, f := range s.fields {
			if f == string(name) {
				return int32(i)
			}
		}
	} else if i, ok := s.index[string(name)]; ok {
		return i
	}
	if s.cases != nil {
		return s.findOtherCase(name)
	}
	if s.anyCase {
		text := string(name)
		for i, f := range s.fields {
			if strings.EqualFold(f, text) {
				return int32(i)
			}
		}
	}
	return -1
}

func trailing(doc []byte, i int) error {
	if i == len(doc) {
		return nil
	}
	i = skipSpace(doc, i)
	if i < len(doc) {
		return fail(doc, i, badTrailing)
	}
	return nil
}

func skipSpace(doc []byte, i int) int {
	for i < len(doc) && (doc[i] == ' ' || doc[i] == '\n' || doc[i] == '\r' || doc[i] == '\t') {
		i++
	}
	return i
}

// The functions below read one thing that begins at i. They return where it ends, or the offset of the fault.

// value reads a value; depth is the number of enclosing objects and arrays.
func value(doc []byte, i, depth int) (end int, kind Kind, escaped bool, why reason) {
	if i == len(doc) {
		return i, Missing, false, badEnd
	}
	switch c := doc[i]; c {
	case '"':
		end, escaped, why = str(doc, i+1)
		return end, String, escaped, why
	case '-', '0', '1', '2', '3', '4', '5', '6', '7', '8', '9':
		end, kind, why = number(doc, i)
		return end, kind, false, why
	case '{':
		end, why = object(doc, i+1, depth+1)
		return end, Object, false, why
	case '[':
		end, why = array(doc, i+1, depth+1)
		return end, Array, false, why
	case 't':
		end, why = literal(doc, i, "true")
		return end, True, false, why
	case 'f':
		end, why = literal(doc, i, "false")
		return end, False, false, why
	case 'n':
		end, why = literal(doc, i, "null")
		return end, Null, false, why
	default:
		return i, Missing, false, badValue
	}
}

func literal(doc []byte, i int, want string) (int, reason) {
	if len(doc)-i >= len(want) && string(doc[i:i+len(want)]) == want {
		return i + len(want), ok
	}
	for j := range len(want) {
		if i+j == len(doc) {
			return i + j, badEnd
		}
		if doc[i+j] != want[j] {
			return i + j, badLiteral
		}
	}
	panic("jsonscan: a literal that differs nowhere")
}

func number(doc []byte, i int) (int, Kind, reason) {
	if doc[i] == '-' {
		i++
	}
	if i == len(doc) {
		return i, Missing, badEnd
	}
	switch c := doc[i]; {
	case c == '0':
		i++
	case '1' <= c && c <= '9':
		i = digits(doc, i+1)
	default:
		return i, Missing, badNumber
	}
	if i == len(doc) || doc[i] != '.' && doc[i]|0x20 != 'e' {
		return i, Number, ok
	}
	if doc[i] == '.' {
		first := i + 1
		i = digits(doc, first)
		if i == first {
			return numberFault(doc, i)
		}
	}
	if i < len(doc) && doc[i]|0x20 == 'e' {
		i++
		if i < len(doc) && (doc[i] == '+' || doc[i] == '-') {
			i++
		}
		first := i
		i = digits(doc, first)
		if i == first {
			return numberFault(doc, i)
		}
	}
	return i, Float, ok
}

func numberFault(doc []byte, i int) (int, Kind, reason) {
	if i == len(doc) {
		return i, Missing, badEnd
	}
	return i, Missing, badNumber
}

func digits(doc []byte, i int) int {
	for i < len(doc) && doc[i]-'0' <= 9 {
		i++
	}
	return i
}

func array(doc []byte, i, depth int) (int, reason) {
	if depth > MaxDepth {
		return i - 1, tooDeep
	}
	i = skipSpace(doc, i)
	if i < len(doc) && doc[i] == ']' {
		return i + 1, ok
	}
	for {
		end, _, _, why := value(doc, i, depth)
		if why != ok {
			return end, why
		}
		i = skipSpace(doc, end)
		if i == len(doc) {
			return i, badEnd
		}
		switch doc[i] {
		case ',':
			i = skipSpace(doc, i+1)
		case ']':
			return i + 1, ok
		default:
			return i, badAfterElement
		}
	}
}

func object(doc []byte, i, depth int) (int, reason) {
	if depth > MaxDepth {
		return i - 1, tooDeep
	}
	i = skipSpace(doc, i)
	if i < len(doc) && doc[i] == '}' {
		return i + 1, ok
	}
	for {
		end, _, why := key(doc, i)
		if why != ok {
			return end, why
		}
		i, why = colon(doc, end)
		if why != ok {
			return i, why
		}
		end, _, _, why = value(doc, skipSpace(doc, i), depth)
		if why != ok {
			return end, why
		}
		i = skipSpace(doc, end)
		if i == len(doc) {
			return i, badEnd
		}
		switch doc[i] {
		case ',':
			i = skipSpace(doc, i+1)
		case '}':
			return i + 1, ok
		default:
			return i, badAfterMember
		}
	}
}

func key(doc []byte, i int) (end int, escaped bool, why reason) {
	if i == len(doc) {
		return i, false, badEnd
	}
	if doc[i] != '"' {
		return i, false, badName
	}
	return str(doc, i+1)
}

func colon(doc []byte, i int) (int, reason) {
	i = skipSpace(doc, i)
	if i == len(doc) {
		return i, badEnd
	}
	if doc[i] != ':' {
		return i, badColon
	}
	return i + 1, ok
}

const (
	ones  = 0x0101010101010101
	highs = 0x8080808080808080
)

// word returns the eight bytes at i as a little-endian number, with zeros past the end of b. b must have at least eight
// bytes.
func word(b []byte, i int) uint64 {
	last := len(b) - 8
	if i > last {
		return binary.LittleEndian.Uint64(b[last:]) >> (8 * uint(i-last))
	}
	return binary.LittleEndian.Uint64(b[i : i+8])
}

// plainBytes counts a word's bytes before the first that is a quote, a backslash, a control character or not ASCII. A borrow of the
// subtractions spoils only bytes above that one.
func plainBytes(x uint64) int {
	return bits.TrailingZeros64((((x^ones*'"')-ones)|((x^ones*'\\')-ones)|(x-ones*' ')|x)&highs) >> 3
}

// digitBytes counts a word's bytes before the first that is not a digit.
func digitBytes(x uint64) int {
	x ^= ones * '0'
	return bits.TrailingZeros64(((x+ones*(0x80-10))|x)&highs) >> 3
}

// str reads a string whose content begins at i, up to and including its closing quote.
func str(doc []byte, i int) (end int, escaped bool, why reason) {
	for {
		for run := 8; run == 8 && i+8 <= len(doc); i += run {
			run = plainBytes(word(doc, i))
		}
		for i < len(doc) && plain[doc[i]] {
			i++
		}
		if i == len(doc) {
			return i, escaped, badEnd
		}
		switch c := doc[i]; {
		case c == '"':
			return i + 1, escaped, ok
		case c == '\\':
			escaped = true
			i, why = escape(doc, i+1)
			if why != ok {
				return i, escaped, why
			}
		case c < ' ':
			return i, escaped, badControl
		default:
			r, size := utf8.DecodeRune(doc[i:])
			if r == utf8.RuneError && size <= 1 {
				return i, escaped, badUTF8
			}
			i += size
		}
	}
}

// plain marks the ASCII characters that need no escape in a string.
var plain = func() (t [256]bool) {
	for c := ' '; c < utf8.RuneSelf; c++ {
		t[c] = c != '"' && c != '\\'
	}
	return t
}()

// escape reads what follows a backslash.
func escape(doc []byte, i int) (int, reason) {
	if i == len(doc) {
		return i, badEnd
	}
	switch doc[i] {
	case '"', '\\', '/', 'b', 'f', 'n', 'r', 't':
		return i + 1, ok
	case 'u':
		for j := i + 1; j < i+5; j++ {
			if j == len(doc) {
				return j, badEnd
			}
			if unhex(doc[j]) < 0 {
				return j, badEscape
			}
		}
		return i + 5, ok
	default:
		return i, badEscape
	}
}

func unhex(c byte) rune {
	switch {
	case '0' <= c && c <= '9':
		return rune(c - '0')
	case 'a' <= c|0x20 && c|0x20 <= 'f':
		return rune(c|0x20-'a') + 10
	default:
		return -1
	}
}
