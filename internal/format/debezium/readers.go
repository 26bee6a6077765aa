package debezium

import (
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/format/schemaid"
)

// readers creates the readers of a decoder, and announces each range to them, however they are wrapped.
type readers struct {
	create  NewReader
	all     []Reader
	lookups *schemaid.Lookups
}

// add is a NewReader.
func (r *readers) add(columns []Column, mem *vec.Arena) Reader {
	created := r.create(columns, mem)
	schemaid.Announce(created, r.lookups)
	r.all = append(r.all, created)
	return created
}

func (r *readers) setLookups(l *schemaid.Lookups) {
	r.lookups = l
	for _, reader := range r.all {
		schemaid.Announce(reader, l)
	}
}
