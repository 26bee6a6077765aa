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

// compare finds what has happened to a table since its last check. It has no faults now. The suspicions are new ones,
// and matter only if there is no gap.
func compare(ctx context.Context, c *conn, known *tracked, now *relation) (gap, []suspicion, error) {
	g, attached := gapBetween(known.Seen, now)
	g = known.gap().or(g)
	if g.cause != "" && !g.doubtful {
		return g, nil, nil
	}
	for _, p := range attached {
		more, err := attachedGap(ctx, c, p)
		if err != nil {
			return gap{}, nil, err
		}
		g = g.or(more)
	}
	for _, name := range slices.Sorted(maps.Keys(now.Columns)) {
		more, err := typeGap(ctx, c, name, known.Seen.Columns[name].Type, now.Columns[name].Type)
		if err != nil {
			return gap{}, nil, err
		}
		g = g.or(more)
	}
	if g.cause != "" {
		return g, nil, nil
	}
	suspicions, err := suspectFiles(ctx, c, known, now)
	return gap{}, slices.Concat(suspicions, suspectKey(known.Seen, now), suspectLabels(known.Seen, now)), err
}

// gapBetween compares two definitions of a table. The later one has all declared columns. attached lists the partitions
// that have been attached since, and may have brought rows.
func gapBetween(was, is *relation) (g gap, attached []part) {
	switch {
	case was.OID != is.OID:
		return certain("it was dropped and recreated, or another table was given its name"), nil
	case was.Published == "":
		return doubtful(causeWithdrawn), nil
	case is.Published == "":
		return certain("it is no longer published"), nil
	case onlyOwnerChanged(was, is):
	case was.Publisher != 0 && was.Publisher != is.Publisher:
		return doubtful("the publication has a new owner, and its options may have been changed too"), nil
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
	return g, attachedSince(was, is)
}

// onlyOwnerChanged reports whether a table's publication has a new owner, and has been altered only once. Otherwise its
// options may have been changed and changed back.
func onlyOwnerChanged(was, is *relation) bool {
	before, after := was.PublicationRows, is.PublicationRows
	alteredOnce := len(before) > 0 && len(after) == len(before)+1 && containsAll(after, before)
	return was.Publisher != is.Publisher && was.Entry == is.Entry && alteredOnce
}

// attachedSince returns the leaves that have been attached between two definitions.
func attachedSince(was, is *relation) []part {
	// A partition that was created in place is empty too, unless that was below one that has been attached since.
	added := slices.DeleteFunc(slices.Clone(is.Parts), func(p part) bool { return was.part(p.OID) != nil })
	attachedTree := slices.ContainsFunc(added, func(p part) bool { return p.Kind == partitionedTable && !p.NeverAttached })
	return slices.DeleteFunc(added, func(p part) bool { return p.Kind == partitionedTable || p.NeverAttached && !attachedTree })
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
	for _, oid := range slices.Sorted(maps.Keys(old.LabelVersions)) {
		if version, exists := now.LabelVersions[oid]; exists && version != old.LabelVersions[oid] {
			g = doubtful("the label '%s' of its column %s may have had another name for a while", now.Labels[oid], name)
		}
	}
	if old.Fields != "" && old.Fields != now.Fields {
		g = doubtful("the attributes of the type of its column %s have changed", name)
	}
	if old.Version == now.Version {
		return g
	}
	// The column's definition has changed. ALTER TYPE changes its values only if it also rewrites the table.
	for _, leaf := range is.leaves() {
		before := was.part(leaf.OID)
		if before == nil || !mayBeRewritten(before, leaf) {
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

// mayBeRewritten reports whether ALTER TABLE may have rewritten a leaf. before is nil for a new one, whose first file is
// named after its OID. A rewrite makes a new file and a new TOAST table. VACUUM FULL, CLUSTER and TRUNCATE make a new
// file too, but keep the TOAST table, if there is one.
func mayBeRewritten(before *part, leaf part) bool {
	if before == nil {
		return leaf.File != leaf.OID
	}
	keptToast := before.Toast != 0 && before.Toast == leaf.Toast
	return before.File != leaf.File && !keptToast
}

// typeGap finds out whether two types of a column write a stored value as the same text. That need not be so although
// the change rewrites nothing, as from cidr to inet. A domain has the output function of its base type.
func typeGap(ctx context.Context, c *conn, column string, was, is uint32) (gap, error) {
	if was == is {
		return gap{}, nil
	}
	same, err := c.holds(ctx, "compare two types", `was.typoutput = now.typoutput
	OR ARRAY[was.typoutput, now.typoutput] <@ '{textout,varcharout}'::regproc[]
	FROM (SELECT) one LEFT JOIN pg_type was ON was.oid = %d LEFT JOIN pg_type now ON now.oid = %d`, was, is)
	if same || err != nil {
		return gap{}, err
	}
	return doubtful("its column %s had another type, whose values may be written differently", column), nil
}

const opPartition = "check a partition"

// isEmpty reports whether the file of a leaf has no rows, not even deleted ones.
func isEmpty(ctx context.Context, c *conn, leaf part) (bool, error) {
	return c.holds(ctx, opPartition, "pg_relation_size(%d) = 0", leaf.OID)
}

// isReadable reports whether our user sees all rows of a leaf. A grant on a table does not cover its partitions.
func isReadable(ctx context.Context, c *conn, leaf part) (bool, error) {
	return c.holds(ctx, opPartition, `has_table_privilege(%[1]d::oid, 'SELECT') AND NOT row_security_active(%[1]d::oid)
	AND has_schema_privilege((SELECT relnamespace FROM pg_class WHERE oid = %[1]d), 'USAGE')`, leaf.OID)
}

// attachedGap finds out whether a partition had rows when it was attached.
func attachedGap(ctx context.Context, c *conn, p part) (gap, error) {
	if empty, err := isEmpty(ctx, c, p); empty || err != nil {
		return gap{}, err
	}
	hadRows := false
	readable, err := isReadable(ctx, c, p)
	if readable {
		hadRows, err = c.holds(ctx, opPartition, "EXISTS (SELECT FROM ONLY %s WHERE age(xmin) >= age('%d'::xid))", p.Name, p.Link)
	}
	if hadRows {
		return certain("the partition %s was attached with rows", p.Name), nil
	}
	return doubtful("the partition %s was attached, and may have had rows", p.Name), err
}
