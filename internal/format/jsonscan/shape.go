package jsonscan

// Most documents of a source have the same members in the same order. A scanner remembers the text before each value of
// the last document, its shape, because comparing that text is much cheaper than parsing it and looking the name up.
// The shape never changes a result (TestShapeNeverDecides).

const (
	maxShape     = 64 // members
	maxShapeText = 64 // bytes of a lead
	vectorSize   = 32 // bytes
)

// member is one member of a shape. Its lead is the text between the previous value, or the document's start, and this
// value: brace or comma, name, colon and white space.
type member struct {
	// text has the lead at vectorSize, so that a load can place it at any offset within a vector.
	text     [vectorSize + maxShapeText]byte
	size     int    // the length of the lead in bytes
	wordMask uint64 // the lead's bits in its first word
	byteMask uint32 // one bit for each byte of the lead in its first vector
	field    int32  // -1: not wanted
}

func (m *member) lead() []byte { return m.text[vectorSize:][:m.size] }

// expect records the nth member in the shape.
func (s *Scanner) expect(n int, lead []byte, field int32) {
	if n > len(s.shape) || n >= maxShape || len(lead) > maxShapeText {
		return
	}
	if n == len(s.shape) {
		s.shape = append(s.shape, member{})
	}
	m := &s.shape[n]
	m.size = len(lead)
	m.wordMask = 1<<(8*len(lead)) - 1
	m.byteMask = 1<<len(lead) - 1
	m.field = field
	copy(m.text[vectorSize:], lead)
}

// matchWords reads members from the nth on, whose lead starts at i, as long as they match the shape and hold a string
// of plain ASCII or a natural number. It returns the position and the number of the first member that it has not read.
// It calls nothing, so that its variables stay in registers.
func matchWords(doc []byte, shape []member, spans []Span, i, n int) (int, int) {
	if len(doc) < 8 {
		return i, n
	}
	for ; n < len(shape); n++ {
		m := &shape[n]
		lead, start := m.text[vectorSize:], i+m.size
		if start >= len(doc) || (word(doc, i)^word(lead, 0))&m.wordMask != 0 {
			break
		}
		for k := m.size - 8; k > 0; k -= 8 {
			if word(doc, i+k) != word(lead, k) {
				return i, n
			}
		}
		end := start + 1
		kind := Number
		quote := 0
		switch c := doc[start]; {
		case c == '"':
			for run := 8; run == 8; end += run {
				run = plainBytes(word(doc, end))
			}
			if end >= len(doc) || doc[end] != '"' {
				return i, n
			}
			kind, quote = String, 1
		case c-'0' <= 9:
			for run := 8; run == 8; end += run {
				run = digitBytes(word(doc, end))
			}
			if end >= len(doc) || doc[end] != ',' && doc[end] != '}' || end > start+1 && c == '0' {
				return i, n
			}
		default:
			return i, n
		}
		if m.field >= 0 {
			f := &spans[m.field]
			if f.Kind != Missing {
				break
			}
			f.Start = start + quote
			f.End = end
			f.Kind = kind
		}
		i = end + quote
	}
	return i, n
}
