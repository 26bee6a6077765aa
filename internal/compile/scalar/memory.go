package scalar

import (
	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
)

const (
	// MaxMemory is how many bytes of strings, lists and objects one expression may build for one record, including
	// intermediate results. It applies to a record and not to a chunk of rows, so that no result depends on how records
	// are grouped.
	MaxMemory = 32 << 20
	// MaxTotalMemory is the same for all expressions that share Context.Built.
	MaxTotalMemory = 64 << 20
	// maxConstants is how many bytes the constant parts of one expression may build when it is compiled.
	maxConstants = 16 << 20
)

// ErrTooLarge is the RowError.Err of a row whose record has exceeded MaxMemory or MaxTotalMemory.
var ErrTooLarge = pgerror.New(pgerror.ProgramLimitExceeded,
	"the values built for one record take more than 32 MiB in one expression, or 64 MiB in all")

var errTooDeep = pgerror.Errorf(pgerror.ProgramLimitExceeded,
	"lists and objects are nested more than %d deep", value.MaxNesting)

// budget counts the bytes that one evaluation has built.
type budget struct {
	spent []int // by record
	total int
	built []int // see Context.Built
	// overTotal has the records that have exceeded MaxTotalMemory while they were within MaxMemory.
	overTotal map[int]bool
}

func (b *budget) reset(built []int) {
	b.spent = b.spent[:0]
	b.total = 0
	b.built = built
	b.overTotal = nil
}

// refuse notes that a record cannot afford n bytes. It can build nothing more in this evaluation.
func (b *budget) refuse(record, n int) {
	if n <= MaxMemory-b.spent[record] {
		if b.overTotal == nil {
			b.overTotal = map[int]bool{}
		}
		b.overTotal[record] = true
	}
	b.spent[record] = MaxMemory + 1
}

// remaining returns how many bytes a record may still build.
func (b *budget) remaining(record int) int {
	n := MaxMemory
	if record < len(b.spent) {
		n -= b.spent[record]
	}
	if record < len(b.built) {
		n = min(n, MaxTotalMemory-b.built[record])
	}
	return n
}

func (m *machine) record(row int32) int32 {
	if m.ctx.Records == nil {
		return row
	}
	return m.ctx.Records[row]
}

// charge accounts for n bytes that a kernel is about to build for a row. If the record cannot afford them, charge fails
// the row, makes it null in out and returns false.
func (m *machine) charge(row int32, n int, out *vec.Column) bool {
	b, record := m.budget, int(m.record(row))
	if len(b.spent) <= record {
		b.spent = append(b.spent, make([]int, max(record+1, m.n)-len(b.spent))...)
	}
	if n <= b.remaining(record) {
		if !m.ctx.Limit.allows(n) {
			panic(limitReached{})
		}
		b.spent[record] += n
		if record < len(b.built) {
			b.built[record] += n
		}
		b.total += n
		m.ctx.AllBuilt += n
		return true
	}
	b.refuse(record, n)
	out.SetNull(int(row))
	m.failWith(row, pgerror.ProgramLimitExceeded, ErrTooLarge, ErrTooLarge.Error)
	return false
}

// chargeNested accounts for a value that becomes part of a list or an object. It charges the size of a deep copy,
// because encoding the result makes one.
func (m *machine) chargeNested(row int32, v value.Value, out *vec.Column) bool {
	size, depth := value.Measure(v, m.remaining(row))
	if depth >= value.MaxNesting {
		out.SetNull(int(row))
		m.fail(row, errTooDeep.Error)
		return false
	}
	return m.charge(row, size, out)
}

// remaining returns how many bytes the record of a row may still build.
func (m *machine) remaining(row int32) int { return m.budget.remaining(int(m.record(row))) }

// copyRows is out.CopyRows, and accounts for the elements of lists.
func (m *machine) copyRows(out, src *vec.Column, sel []int32) {
	out.CopyRows(src, m.affordLists(out, src, sel))
}

// affordLists charges for copying the lists of src to out, if that is a List column, and returns the rows that fit.
func (m *machine) affordLists(out, src *vec.Column, sel []int32) []int32 {
	if out.Type.Kind != vec.List && src.Type.Kind != vec.List {
		return sel
	}
	m.afforded = m.afforded[:0]
	for _, r := range sel {
		n := 0
		switch {
		case src.IsNull(int(r)):
		case src.Type.Kind == vec.List:
			n = int(src.List[r].Len)
		case src.Type.Kind == vec.Any && src.Any[r].Kind() == value.List:
			n = len(src.Any[r].List())
		}
		if m.charge(r, n*value.Size, out) {
			m.afforded = append(m.afforded, r)
		}
	}
	return m.afforded
}

// keepText copies the scratch text into the arena as the result of a row.
func (m *machine) keepText(row int32, out *vec.Column) {
	if m.charge(row, len(m.text), out) {
		out.Str[row] = m.arena.Copy(m.text)
	}
}
