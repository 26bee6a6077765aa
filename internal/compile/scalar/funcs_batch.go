package scalar

import (
	"encoding/binary"
	"encoding/hex"
	"strconv"

	"github.com/tridentd/tridentd/internal/base/vec"
)

func init() {
	register(
		&Function{name: "now", impure: true, overloads: []overload{{result: tTime, run: now}}},
		&Function{name: "rand", impure: true, overloads: []overload{{result: tFloat, run: random}}},
		&Function{name: "uuid", impure: true, overloads: []overload{{result: tString, run: uuid}}},
	)
}

// now is the batch's clock: the same at every row and in every replay.
func now(_ *callKernel, m *machine, _ []*vec.Column, sel []int32, out *vec.Column) {
	ns := m.ctx.Batch.Time.UnixNano()
	for _, r := range sel {
		out.Int[r] = ns
	}
}

// uuid generates a version 4 UUID for each record. Each half comes from a separate random sequence, because one
// sequence has only 64 bits of state, which would cause collisions among billions of records.
func uuid(c *callKernel, m *machine, _ []*vec.Column, sel []int32, out *vec.Column) {
	step := m.ctx.Step + "#uuid" + strconv.Itoa(c.site)
	for _, r := range sel {
		var b [16]byte
		binary.BigEndian.PutUint64(b[:8], m.ctx.Batch.Rand(step+"a", m.ctx.Partition, m.ctx.Offsets[r]).Uint64())
		binary.BigEndian.PutUint64(b[8:], m.ctx.Batch.Rand(step+"b", m.ctx.Partition, m.ctx.Offsets[r]).Uint64())
		b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80
		t := hex.AppendEncode(m.arena.Tail(uuidLength), b[:4])
		for _, group := range [...][]byte{b[4:6], b[6:8], b[8:10], b[10:]} {
			t = hex.AppendEncode(append(t, '-'), group)
		}
		out.Str[r] = m.arena.Take(t)
	}
}

const uuidLength = 36

// random generates a number for each record. The number depends only on the batch's seed, the step, the record's
// location, and which call in the expression this is.
func random(c *callKernel, m *machine, _ []*vec.Column, sel []int32, out *vec.Column) {
	step := m.ctx.Step
	if c.site > 0 {
		step += "#" + strconv.Itoa(c.site)
	}
	for _, r := range sel {
		out.Float[r] = m.ctx.Batch.Rand(step, m.ctx.Partition, m.ctx.Offsets[r]).Float64()
	}
}
