package updater

import (
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/roworder"
)

// AppendRanked appends a row of the input of an updater in time order: its rank with its length, and the value. A rank is
// the event time and the origin (see package roworder). Ranks sort as bytes, and records with equal ranks keep the order
// of their arrival.
func AppendRanked(dst []byte, time int64, origin, val []byte) []byte {
	dst = enc.AppendUvarint(dst, uint64(opstate.TimeSize+len(origin)))
	dst = append(opstate.AppendTime(dst, time), origin...)
	return append(dst, val...)
}

// originOf returns the source record that a rank names, or nil.
func originOf(rank []byte) *plan.Origin {
	origin := rank[opstate.TimeSize:]
	if !roworder.HasRecord(origin) {
		return nil
	}
	partition, offset := roworder.RecordOf(origin)
	return &plan.Origin{Partition: partition, Offset: offset}
}
