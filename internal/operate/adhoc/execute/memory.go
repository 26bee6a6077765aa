package execute

import (
	"math"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
)

// Each buffer of an operator has an account, and the run reserves their sum in the budget of all readers. An operator
// that copies rows first measures them with widest, because a column can refer to one large value many times.

const (
	// smallBuffer is the size up to which a buffer neither spills nor is freed.
	smallBuffer = 64 << 10
	// maxSlack bounds how far an account reserves ahead.
	maxSlack = 256 << 10
	// reservationStep is the unit in which a run reserves, so that a lookup does so once.
	reservationStep = 16 << 10
)

// account is the size of one buffer. It lasts as long as the buffer, which may be for several runs.
type account struct {
	run  *run
	held int
}

func (c *compiler) account() account { return account{run: c.run} }

func withSlack(size int) int { return size + min(size/8, maxSlack) }

func (a *account) set(size int) {
	a.run.held += size - a.held
	a.held = size
}

// fits reports whether a buffer that can spill may have the given size. It never waits.
func (a *account) fits(size int) bool {
	if size <= a.held {
		return true
	}
	r := a.run
	if size > r.leastSpilled() && !r.memory.ReserveSpare(r.held+withSlack(size)-a.held) {
		return false
	}
	a.set(withSlack(size)) // for a small buffer, progress makes the reservation
	return true
}

// pin waits until a buffer that cannot spill may have the given size. what names its content.
func (a *account) pin(size int, what string) error {
	if size <= a.held {
		return nil
	}
	a.set(withSlack(size))
	return a.run.reserve(what)
}

// tryPin is pin, but returns false in place of waiting or failing.
func (a *account) tryPin(size int) bool {
	if size <= a.held {
		return true
	}
	if !a.run.memory.TryReserve(a.run.held + withSlack(size) - a.held) {
		return false
	}
	a.set(withSlack(size))
	return true
}

// release returns the memory of a buffer, unless it is small. If it returns true, the caller must drop the buffer.
func (a *account) release() bool {
	if a.held <= smallBuffer {
		return false
	}
	a.close()
	return true
}

// close returns the memory of a buffer that has been dropped.
func (a *account) close() {
	a.set(0)
	a.run.memory.Shrink(a.run.held)
}

// reserve waits until the budget covers all accounts.
func (r *run) reserve(what string) error {
	if r.held <= r.memory.Size() {
		return nil
	}
	r.sizeBlocks()
	if r.memory.TryReserve(r.held + reservationStep) {
		return nil
	}
	r.leaveTurn()
	return r.memory.Reserve(r.ctx, r.held, what)
}

// sizeBlocks sets the limits of the next blocks. Each node of an expression has a column, so a query with many of them
// has fewer rows in a block. When memory is short, all blocks are smaller, so that more queries fit.
func (r *run) sizeBlocks() {
	const leastRows, whenCrowded = 16, 8
	room := min(r.limits.memory.Size()/16, 8<<20)
	r.blockRows = min(room/(cellBytes*max(r.nodes, 1)), maxBlockRows)
	r.blockBytes = maxBlockBytes
	if r.reader.Crowded() {
		r.blockRows /= whenCrowded
		r.blockBytes /= whenCrowded
	}
	r.blockRows = max(r.blockRows, leastRows)
}

// leastSpilled is the size up to which a buffer stays in memory. It rises once the run spills, because small runs are slow
// to merge.
func (r *run) leastSpilled() int {
	if r.spilled == nil {
		return smallBuffer
	}
	return r.spilled.Piece()
}

// cellBytes is about what a value takes in a column or in an encoded row, without the bytes of a string.
const cellBytes = 16

// widest estimates the most bytes that one of some rows takes in an encoding. A column may be nil.
func widest(sel []int32, lists ...[]*vec.Column) (size int) {
	for _, columns := range lists {
		for _, c := range columns {
			size += cellBytes + longest(c, sel)
		}
	}
	return size
}

// longest returns the largest contentSize among some rows of a column, which may be nil.
func longest(c *vec.Column, sel []int32) (n int) {
	if hasContent(c) {
		for _, i := range sel {
			n = max(n, contentSize(c, i))
		}
	}
	return n
}

func hasContent(c *vec.Column) bool {
	kind := kindOf(c)
	return kind == vec.String || kind == vec.Bytes || kind == vec.List || kind == vec.Any
}

// contentSize returns the bytes that a value refers to, in a column that hasContent.
func contentSize(c *vec.Column, i int32) (size int) {
	switch {
	case c.IsNull(int(i)):
	case c.Type.Kind == vec.Any:
		size, _ = value.Measure(c.Any[i], math.MaxInt32)
	case c.Type.Kind == vec.List:
		span := c.List[i]
		size = int(span.Len) * value.Size
		for k := int32(0); hasContent(c.Elems) && k < span.Len; k++ {
			size += contentSize(c.Elems, span.Start+k)
		}
	default:
		size = len(c.Str[i])
	}
	return size
}

// elementBytes returns the memory of the elements of all lists in some columns. A column may be nil.
func elementBytes(columns []*vec.Column) (size int) {
	for _, c := range columns {
		if kindOf(c) == vec.List {
			size += c.Elems.Len() * value.Size
		}
	}
	return size
}
