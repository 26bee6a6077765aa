package decl

import (
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/setting"
	"github.com/tridentd/tridentd/internal/plan"
)

// TTLFields returns the settings that make rows expire. If of is not empty, they apply only to the operator with that
// name.
func TTLFields(of string) []*setting.Field {
	return []*setting.Field{
		{
			Name: "ttl", Kind: setting.Duration, Of: of, Min: 1, Default: "none", Example: "ttl: 30d",
			Doc: "Expires a row this long after its last change. Windows use `retention` instead. See " +
				"[tables.md](tables.md#rows-that-expire).",
		},
		{
			Name: "ttl_by", Kind: setting.Enum, Of: of, Enum: []string{"event", "batch"}, Default: "event",
			Doc: "The time that `ttl` counts. With `event`, a row expires when the watermark is `ttl` past the latest " +
				"event time that changed it. In an aggregate or a `dedup` of append-only rows, it also expires when " +
				"a row of its key is that much later. `batch` uses batch timestamps.",
		},
	}
}

// TTL holds the settings ttl and ttl_by. Either may be nil.
type TTL struct{ After, by *setting.Node }

// TTLOf reads the settings ttl and ttl_by of an object.
func TTLOf(n *setting.Node) TTL { return TTL{n.Get("ttl"), n.Get("ttl_by")} }

// Get returns the TTL; nil if rows do not expire.
func (d TTL) Get() *plan.TTL {
	switch {
	case d.After == nil:
		return nil
	case d.by.Str() == "batch":
		return &plan.TTL{After: d.After.Duration, Clock: plan.ClockBatch}
	}
	return &plan.TTL{After: d.After.Duration, Clock: plan.ClockEvent}
}

// Check reports a ttl_by without a ttl, and returns the TTL.
func (d TTL) Check(r *diag.Reporter) *plan.TTL {
	if d.After == nil && d.by != nil {
		r.Add(d.by.KeyAt, "", "ttl_by needs ttl")
	}
	return d.Get()
}
