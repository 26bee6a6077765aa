package yaml

import "github.com/tridentd/tridentd/internal/plan"

// ttlFields returns the settings that make rows expire: as options of the given operator, or of none.
func ttlFields(of string) []*field {
	return []*field{
		{name: "ttl", kind: kindDuration, of: of, min: 1, def: "none", example: "ttl: 30d", doc: "Expires a row this long after its last change. Windows use `retention` instead. See [tables.md](tables.md#rows-that-expire)."},
		{name: "ttl_by", kind: kindEnum, of: of, enum: []string{"event", "batch"}, def: "event", doc: "`event` measures `ttl` from the latest event time that changed the row to the watermark or, in an aggregate or a `dedup` of append-only rows, to a later row of its key; `batch` uses batch timestamps."},
	}
}

// ttlDecl holds the settings ttl and ttl_by. Either may be nil.
type ttlDecl struct{ ttl, by *node }

// ttlOf reads the settings ttl and ttl_by of an object.
func ttlOf(n *node) ttlDecl { return ttlDecl{n.get("ttl"), n.get("ttl_by")} }

// get returns the TTL; nil if rows do not expire.
func (d ttlDecl) get() *plan.TTL {
	switch {
	case d.ttl == nil:
		return nil
	case d.by.str() == "batch":
		return &plan.TTL{After: d.ttl.dur, Clock: plan.ClockBatch}
	}
	return &plan.TTL{After: d.ttl.dur, Clock: plan.ClockEvent}
}

// check reports a ttl_by without a ttl, and returns the TTL.
func (d ttlDecl) check(r *reporter) *plan.TTL {
	if d.ttl == nil && d.by != nil {
		r.add(d.by.keyAt, "", "ttl_by needs ttl")
	}
	return d.get()
}
