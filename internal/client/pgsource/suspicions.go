package pgsource

import (
	"context"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/format/pgoutput"
)

// Some changes of the catalog are harmless or not depending on what the stream has sent before them. A check can be far
// ahead of the stream, as after a restart. So it saves a suspicion, which is decided once the stream has caught up.

// suspicion is such a change. The state keeps it.
type suspicion struct {
	Kind suspicionKind `json:"kind"`
	// Until is a position after the change.
	Until pgoutput.LSN `json:"until"`
	// XID is the transaction that has made the change. For a file, it is 0 if that cannot have been a TRUNCATE.
	XID uint32 `json:"xid,omitempty"`
	// Part has the new file, and Empty says that this has no rows.
	Part  uint32 `json:"part,omitempty"`
	Empty bool   `json:"empty,omitempty"`
	// Column has the new Label.
	Column string `json:"column,omitempty"`
	Label  string `json:"label,omitempty"`
}

type suspicionKind string

const (
	// newFile is a leaf that may have been rewritten by SET LOGGED, or by ALTER TYPE before we knew it. That is harmless
	// if the stream shows a TRUNCATE instead, or if the leaf is empty and no row has come from it.
	newFile suspicionKind = "file"
	// newKey is a unique constraint that has replaced all earlier ones, so there may have been duplicates in between.
	// The stream shows rows that had no key, except under REPLICA IDENTITY FULL.
	newKey suspicionKind = "key"
	// newLabel is a label of an enum. It is harmless unless the stream uses its text before it has got that.
	newLabel suspicionKind = "label"
)

// precedes reports whether transaction a has got its ID before b. IDs wrap around, so both must be recent.
func precedes(a, b uint32) bool { return int32(a-b) < 0 }

func suspectKey(was, is *relation) []suspicion {
	remains := func(id uint32) bool { return slices.Contains(is.Guards, id) }
	if len(was.Guards) == 0 || slices.ContainsFunc(was.Guards, remains) {
		return nil
	}
	return []suspicion{{Kind: newKey}}
}

func suspectLabels(was, is *relation) (all []suspicion) {
	for _, name := range slices.Sorted(maps.Keys(is.Columns)) {
		now := is.Columns[name]
		for _, oid := range slices.Sorted(maps.Keys(now.Labels)) {
			if _, known := was.Columns[name].Labels[oid]; !known {
				all = append(all, suspicion{Kind: newLabel, XID: now.LabelVersions[oid], Column: name, Label: now.Labels[oid]})
			}
		}
	}
	return all
}

func suspectFiles(ctx context.Context, c *conn, known *tracked, now *relation) (all []suspicion, _ error) {
	if !now.canBeUnlogged() {
		return nil, nil
	}
	for _, leaf := range now.leaves() {
		if !mayBeRewritten(known.Seen.part(leaf.OID), leaf) {
			continue
		}
		s, harmless, err := examineFile(ctx, c, leaf, known.Horizon)
		if err != nil {
			return nil, err
		}
		if !harmless {
			all = append(all, s)
		}
	}
	return all, nil
}

// examineFile infers from the rows of a new file how it was made. horizon is that of the previous check.
func examineFile(ctx context.Context, c *conn, leaf part, horizon uint32) (s suspicion, harmless bool, err error) {
	s = suspicion{Kind: newFile, Part: leaf.OID}
	if s.Empty, err = isEmpty(ctx, c, leaf); s.Empty || err != nil {
		s.XID = leaf.Version
		return s, false, err
	}
	if readable, err := isReadable(ctx, c, leaf); !readable {
		return s, false, err
	}
	// ALTER TABLE inserts all rows again, whereas VACUUM FULL and CLUSTER keep the transaction of each. The age of the
	// horizon 0 is the greatest.
	harmless, err = c.holds(ctx, opPartition, "EXISTS (SELECT FROM ONLY %s WHERE age(xmin) > age('%d'::xid))", leaf.Name, horizon)
	if harmless || err != nil {
		return s, harmless, err
	}
	// A transaction that truncates the table may rewrite it afterwards. Only then are rows as old as the file.
	rewritten, err := c.holds(ctx, opPartition, `EXISTS (SELECT FROM ONLY %s r, pg_class c
	WHERE c.oid = %d AND r.xmin = c.xmin AND r.cmin::text::int8 <= c.cmin::text::int8)`, leaf.Name, leaf.OID)
	if !rewritten {
		s.XID = leaf.Version
	}
	return s, false, err
}

// suspect adds the suspicions of a check that has ended before a position.
func (t *tracked) suspect(all []suspicion, until pgoutput.LSN) {
	for _, s := range all {
		if !t.explainsByTruncate(s) {
			s.Until = until
			t.Suspicions = append(t.Suspicions, s)
		}
	}
}

func (t *tracked) explainsByTruncate(s suspicion) bool {
	return s.Kind == newFile && s.XID != 0 && (s.XID == t.Truncated || s.XID == t.Emptied[s.Part])
}

// noteEmptied notes that a transaction has truncated one leaf, which explains its new file.
func (t *tracked) noteEmptied(leaf, xid uint32) {
	if t.Emptied == nil {
		t.Emptied = map[uint32]uint32{}
	}
	maps.DeleteFunc(t.Emptied, func(oid, _ uint32) bool { return t.Seen.part(oid) == nil })
	t.Emptied[leaf] = xid
	t.Suspicions = slices.DeleteFunc(t.Suspicions, t.explainsByTruncate)
}

// noteRows notes that the stream has rows of a leaf, and reports whether the state has changed.
func (t *tracked) noteRows(leaf uint32, full bool) (changed bool) {
	changed = slices.Contains(t.Empty, leaf) || full && !t.Full
	t.Empty = slices.DeleteFunc(t.Empty, func(oid uint32) bool { return oid == leaf })
	t.Full = t.Full || full
	return changed
}

// decideSuspicions removes the suspicions that the stream has passed, and notes a gap for those that it has not
// explained. It reports whether there were any. limit tries to note a gap of one leaf instead.
func (t *tracked) decideSuspicions(position pgoutput.LSN, limit func(leaf part, cause string) bool) bool {
	all := t.Suspicions
	t.Suspicions = nil
	for _, s := range all {
		staysEmpty := s.Empty && slices.Contains(t.Empty, s.Part)
		switch {
		case position < s.Until:
			t.Suspicions = append(t.Suspicions, s)
		case s.Kind == newFile && !staysEmpty:
			leaf := *t.Seen.part(s.Part)
			g := doubtful("%s was rewritten, so it may have been unlogged or its values converted", leaf.Name)
			if !limit(leaf, g.cause) {
				t.note(g)
			}
		case s.Kind == newKey && t.Full:
			t.note(doubtful("the unique constraint on its key was replaced, so it may have had duplicates"))
		}
	}
	return len(t.Suspicions) < len(all)
}
