package sliding

import (
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
)

// Sender sends the partial results of one task to the exchange of NewExchange. It also announces their windows to the
// exchange of the results, so that the engine lists them as open: see plan.State.HidesOpen.
type Sender struct {
	Windows
	// Results is the index of the exchange of the results.
	Results int

	out       []*plan.Deltas
	announced spanSet
	fresh     []Span
	buf       []byte
}

// Begin starts a task.
func (s *Sender) Begin(tc *plan.TaskContext) {
	s.out = tc.Out
	s.announced = s.announced[:0]
}

// Send adds cells to a group in some windows. The key is the result of Windows.AppendSpan, followed by the group.
func (s *Sender) Send(key, cells []byte) error {
	span, group, err := s.CutSpan(key)
	if err != nil {
		return err
	}
	if err := s.announce(span); err != nil {
		return err
	}
	s.buf = delta{span: span, cells: cells}.append(s.buf[:0])
	return s.out[s.Results-1].Add(group, s.buf)
}

// announce sends an empty delta for each part of a span that the task has not announced. Its key is one string, which
// holds that part.
func (s *Sender) announce(span Span) error {
	s.fresh = s.announced.add(span, s.fresh[:0])
	for _, fresh := range s.fresh {
		s.buf = appendSpan(s.buf[:0], fresh)
		s.buf = value.AppendKey(s.buf[:0], value.StringOf(string(s.buf)))
		if err := s.out[s.Results].Add(s.buf, nil); err != nil {
			return err
		}
	}
	return nil
}

// Announced returns the windows that a key in the exchange of the results announces. ok is false for the key of a row,
// which begins with a time.
func Announced(key []byte) (_ Span, ok bool) {
	v, _, err := value.ViewKey(key)
	if err != nil || v.Kind() != value.String {
		return Span{}, false
	}
	return readSpan(enc.NewReader([]byte(v.Str()))), true
}

// delta adds cells to a group in each window of a span.
type delta struct {
	span  Span
	cells []byte
	// inverse is empty for the cells of rows. For counts of distinct values it has the cells that cancel them. Those
	// values are from rows that have the windows of the span too.
	inverse []byte
}

func (d delta) append(dst []byte) []byte {
	dst = appendSpan(dst, d.span)
	dst = enc.AppendBytes(dst, d.cells)
	return append(dst, d.inverse...)
}

func readDelta(b []byte) (delta, error) {
	r := enc.NewReader(b)
	d := delta{span: readSpan(r), cells: r.Bytes()}
	d.inverse = r.Rest()
	return d, r.Err()
}

func appendSpan(dst []byte, s Span) []byte {
	return enc.AppendUvarint(enc.AppendVarint(dst, s.From), uint64(s.To-s.From))
}

func readSpan(r *enc.Reader) Span {
	from := r.Varint()
	return Span{from, from + int64(r.Uvarint())}
}
