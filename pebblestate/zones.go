package pebblestate

import (
	"context"
	"encoding/json"
)

// ZoneRules returns what SetZoneRules has stored, or an empty map.
func (db *DB) ZoneRules(ctx context.Context) (map[string][]uint32, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	v, err := db.acquire()
	if err != nil {
		return nil, err
	}
	defer db.release(v)
	rules := map[string][]uint32{}
	b, ok, err := db.read(v, keyZones)
	if err != nil || !ok {
		return rules, err
	}
	if err := json.Unmarshal(b, &rules); err != nil {
		return nil, db.undecodable("the rules of time zones", err)
	}
	return rules, nil
}

// SetZoneRules stores checksums of the rules of the time zones in use, by name, in one synced write. No result depends on
// them.
func (db *DB) SetZoneRules(ctx context.Context, rules map[string][]uint32) error {
	b, err := json.Marshal(rules)
	if err != nil {
		return err
	}
	return store{db}.write(ctx, func(w *writer) (func(), error) { return func() {}, w.set(keyZones, b) })
}
