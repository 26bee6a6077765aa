package pgsource

import (
	"context"
	"fmt"
	"maps"
	"slices"
)

// printedViews remembers the queries of views from one readSchema to the next, so that an unchanged view is not printed
// again, and a lock on it does not hold up the others. The zero value can advance.
type printedViews struct {
	// reused says that the last reading has taken a locked view from an earlier one. Its indexes may be out of date.
	reused bool

	inventory *inventory
	byOID     map[uint32]printedView
}

type printedView struct {
	query, indexes, stamp string
	// outdated says that something that the view depends on has changed. The query is still right if the stamp is.
	outdated bool
}

// printedStamp changes with the rule of a view, and with the names in its query. It also covers the unused columns of
// what the view reads, because a list of aliases names columns by their positions. It locks no table or view.
// It takes the OIDs of the types that the view depends on, and that of the view.
const printedStamp = `(SELECT (r.oid, r.xmin,
	ARRAY(SELECT attname FROM pg_attribute WHERE attrelid = r.ev_class ORDER BY attnum),
	ARRAY(SELECT pg_describe_object(refclassid, refobjid, refobjsubid) FROM pg_depend
		WHERE classid = r.tableoid AND objid = r.oid ORDER BY refclassid, refobjid, refobjsubid),
	ARRAY(SELECT attname FROM pg_attribute WHERE attnum > 0 AND attrelid IN (
		SELECT refobjid FROM pg_depend WHERE classid = r.tableoid AND objid = r.oid AND refclassid = 'pg_class'::regclass)
		ORDER BY attrelid, attnum),
	(SELECT sum(hashtext((oid, enumlabel)::text)) FROM pg_enum WHERE enumtypid = ANY (%s)))::text
	FROM pg_rewrite r WHERE ev_class = %d AND ev_type = '1')`

// begin starts a reading of some views, and forgets the others. p may be nil.
func (p *printedViews) begin(views []*SchemaView) {
	if p == nil {
		return
	}
	p.reused = false
	if p.byOID == nil {
		p.byOID = map[uint32]printedView{}
	}
	maps.DeleteFunc(p.byOID, func(oid uint32, _ printedView) bool {
		return !slices.ContainsFunc(views, func(v *SchemaView) bool { return v.OID == oid })
	})
}

// advance moves to a later inventory, and marks the views that have to be read again.
func (p *printedViews) advance(inv *inventory, hasChanged func(objectID) bool) {
	p.inventory = inv
	for oid, v := range p.byOID { // order: each is changed by itself
		v.outdated = v.outdated || hasChanged(relationClass.id(oid))
		p.byOID[oid] = v
	}
}

// read returns the row of viewQuery. p may be nil.
func (p *printedViews) read(ctx context.Context, c *conn, op string, oid uint32) ([]string, error) {
	if p == nil {
		return c.whenUnlocked(ctx, op, fmt.Sprintf(viewQuery, oid), 2)
	}
	last, known := p.byOID[oid]
	if known && !last.outdated {
		return []string{last.query, last.indexes}, nil
	}
	types := oidsIn(p.inventory.reachable(relationClass.id(oid)), typeClass)
	stamp := fmt.Sprintf(printedStamp, oidArray(types), oid)
	query := fmt.Sprintf(viewQuery, oid) + ", " + stamp
	row, err := c.values(ctx, op, brieflyLocking+query, 3)
	if sqlState(err) == lockTimeout {
		if row, err = c.values(ctx, op, "SELECT "+stamp, 1); err != nil {
			return nil, err
		}
		if known && last.stamp == row[0] {
			p.reused = true
			return []string{last.query, last.indexes}, nil
		}
		row, err = c.whenUnlocked(ctx, op, query, 3)
	}
	if err != nil {
		return nil, err
	}
	p.byOID[oid] = printedView{query: row[0], indexes: row[1], stamp: row[2]}
	return row[:2], nil
}
