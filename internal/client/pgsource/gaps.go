package pgsource

import (
	"context"
	"fmt"
	"maps"
	"slices"
)

// This file finds the changes to a table's definition that change its rows without sending changes.

// gap is a reason to copy a table again. The zero gap is none.
type gap struct {
	cause string
	// doubtful says that routine work leaves the same traces. The table is then copied again without asking, which
	// costs time but cannot be wrong.
	doubtful bool
}

func certain(format string, args ...any) gap { return gap{cause: fmt.Sprintf(format, args...)} }
func doubtful(format string, args ...any) gap {
	return gap{cause: fmt.Sprintf(format, args...), doubtful: true}
}

// or returns the more serious of two gaps, or else the first.
func (g gap) or(other gap) gap {
	if g.cause == "" || g.doubtful && other.cause != "" && !other.doubtful {
		return other
	}
	return g
}

// gapBetween compares two definitions of a table. The later one has all declared columns. attached lists the partitions
// that have been attached since, and may have brought rows.
func gapBetween(was, is *relation) (g gap, attached []part) {
	switch {
	case was.OID != is.OID:
		return certain("it was dropped and recreated, or another table was given its name"), nil
	case is.Published == "":
		return certain("it is no longer published"), nil
	case was.Published != is.Published:
		return certain("the publication was changed or recreated, or the table was removed from it and added again"), nil
	}
	for _, name := range slices.Sorted(maps.Keys(is.Columns)) {
		g = g.or(columnGap(name, was, is))
	}
	for _, old := range was.Parts {
		if now := is.part(old.OID); now == nil || now.Link != old.Link {
			g = g.or(certain("its partition %s was detached or dropped", old.Name))
		}
	}
	// A partition that was created in place is empty too, unless that was below one that has been attached since.
	added := slices.DeleteFunc(slices.Clone(is.Parts), func(p part) bool { return was.part(p.OID) != nil })
	attachedTree := slices.ContainsFunc(added, func(p part) bool { return p.Kind == partitionedTable && !p.NeverAttached })
	return g, slices.DeleteFunc(added, func(p part) bool { return p.Kind == partitionedTable || p.NeverAttached && !attachedTree })
}

func columnGap(name string, was, is *relation) (g gap) {
	old, now := was.Columns[name], is.Columns[name]
	if old.Number != now.Number {
		return certain("its column %s was dropped and added again, or another was given its name", name)
	}
	for _, oid := range slices.Sorted(maps.Keys(old.Labels)) {
		if label, exists := now.Labels[oid]; exists && label != old.Labels[oid] {
			return certain("the label '%s' of its column %s was renamed to '%s'", old.Labels[oid], name, label)
		}
	}
	if old.Version == now.Version {
		return gap{}
	}
	// The column's definition has changed. ALTER TYPE changes its values only if it also rewrites the table, which
	// gives that a new file and a new TOAST table. VACUUM FULL, CLUSTER and TRUNCATE keep the TOAST table.
	for _, leaf := range is.leaves() {
		before := was.part(leaf.OID)
		if before == nil || before.File == leaf.File || before.Toast != 0 && before.Toast == leaf.Toast {
			continue
		}
		// Any rewrite changes the definition of a column that old rows lacked.
		together := leaf.Version == now.Version && old.HasMissing == now.HasMissing
		if together || old.Type != now.Type {
			return certain("its column %s was rewritten by ALTER TABLE", name)
		}
		g = doubtful("it was rewritten, and the definition of its column %s has changed", name)
	}
	return g
}

// attachedGap finds out whether a partition had rows when it was attached.
func attachedGap(ctx context.Context, c *conn, p part) (gap, error) {
	const op = "check a new partition"
	row, err := c.values(ctx, op, limitLocks+fmt.Sprintf(
		"SELECT pg_relation_size(%[1]d) = 0, has_table_privilege(%[1]d::oid, 'SELECT') AND NOT row_security_active(%[1]d::oid)", p.OID), 2)
	if err != nil || row[0] == "t" {
		return gap{}, err
	}
	if row[1] == "t" {
		row, err = c.values(ctx, op, limitLocks+fmt.Sprintf(
			"SELECT EXISTS (SELECT FROM ONLY %s WHERE age(xmin) >= age('%d'::xid))", p.Name, p.Link), 1)
		if err != nil || row[0] == "t" {
			return certain("the partition %s was attached with rows", p.Name), err
		}
	}
	return doubtful("the partition %s was attached, and may have had rows", p.Name), nil
}
