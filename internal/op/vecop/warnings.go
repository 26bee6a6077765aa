package vecop

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/op/decode"
	"github.com/tridentd/tridentd/internal/plan"
)

// This file looks for signs that the pipeline misreads rows that it accepts.

// checkUnits warns of timestamp fields whose numbers seem to have a larger unit than they are read with. It looks at
// one row of each block.
func (in *recordInput) checkUnits(sel []int32) {
	t := in.t
	for _, c := range t.stage.Scan.Columns {
		if c.Type.Kind != vec.Time || !c.Needed() || c.Origin != rel.FromValue && c.ID != t.stage.Scan.Time {
			continue
		}
		col := t.root.column(c.ID)
		at := slices.IndexFunc(sel, func(i int32) bool { return !col.IsNull(int(i)) })
		if at < 0 {
			continue
		}
		row := int(sel[at])
		when := col.Value(row).Time()
		if text, implausible := plan.ImplausibleTime(when); implausible && in.isNumberIn(row, when) {
			t.tc.Warn(plan.Warning{
				Subject: fmt.Sprintf("source %s, times of %s", t.tc.Partition.Source, cmp.Or(c.Name, "events")), Text: text,
				Remedy: decode.RemedyUnit.Spell(t.tc.Speller),
			})
		}
	}
}

// isNumberIn reports whether a record seems to spell an implausible time as a number, rather than as a date.
func (in *recordInput) isNumberIn(record int, t time.Time) bool {
	const secondsDigits = 9 // the leading digits, which are the same in any unit
	digits := strconv.AppendInt(nil, t.UnixNano(), 10)[:secondsDigits]
	binary := in.format.Encoding == catalog.BySchema
	return binary || bytes.Contains(in.t.records[record].Value, digits)
}

// checkMiss warns if the first key of a block that finds no row has a type that no key of the table has.
func (s *tableLookupStep) checkMiss(sel []int32) {
	at := slices.IndexFunc(sel, func(r int32) bool { return s.hits[r] < 0 && !s.keys.IsNull(int(r)) })
	if at < 0 || len(s.table.KeyTypes) == 0 {
		return
	}
	if key := s.keys.Value(int(sel[at])); !slices.Contains(s.table.KeyTypes, keyTypeOf(key)) {
		s.t.tc.Warn(keyTypeWarning(s.lookup.Table.Name, key, s.table.KeyTypes[0]))
	}
}

// maxProbes is the number of missing keys in a batch that a worker looks up again with another type.
const maxProbes = 8

// checkMiss warns if a key that finds no row would find one as a string in place of a number, or the other way round.
func (s *lookupStage) checkMiss(key []byte) {
	s.probes++
	if s.probes > maxProbes {
		return
	}
	v, rest, err := value.DecodeKey(key)
	if err != nil {
		return
	}
	other := value.StringOf(string(value.AppendText(nil, v)))
	if v.Kind() == value.String {
		n, err := strconv.ParseInt(v.Str(), 10, 64)
		if err != nil {
			return
		}
		other = value.IntOf(n)
	}
	_, found, err := s.state.Get(context.Background(), append(value.AppendKey(nil, other), rest...))
	if err == nil && found {
		s.t.tc.Warn(keyTypeWarning(s.lookup.In.Base().State.Name, v, keyTypeOf(other)))
	}
}
