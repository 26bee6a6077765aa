package planner

import "github.com/tridentd/tridentd/internal/compile/algebra"

// LookupError says why a join with FOR SYSTEM_TIME cannot be a lookup.
type LookupError struct {
	At        int // the offset of the clause
	Msg, Hint string
}

func (e *LookupError) Error() string { return e.Msg }

func isSystemTime(n *node) bool { return n.Finds != "" }

func lookupError(n *node, msg, hint string) error {
	return &LookupError{At: n.Mentions[0], Msg: msg, Hint: hint}
}

// checkLookups checks the properties that the inputs of lookups have only once they are planned.
func checkLookups(root *node) error { return firstLookupError(root, checkLookup) }

func checkLookup(n *node) error {
	rows, table := n.In[0], n.In[1]
	switch {
	case !rows.AppendOnly():
		return lookupError(n, "FOR SYSTEM_TIME needs append-only rows on the left of the join, and these can change",
			"put it directly after the stream, before other joins and aggregates, or leave the clause out")
	case n.Finds == algebra.TableVersion && n.AsOf() != rows.EventTime():
		return lookupError(n, "AS OF needs the event time of the rows on the left of the join",
			"name the column that is the stream's event_time, and put this join before any plain join, GROUP BY or OVER")
	case n.Finds == algebra.ViewRow && !table.Unique(n.Columns[1]...):
		return lookupError(n, "FOR SYSTEM_TIME finds one row, and "+n.Name+" can have several for the columns in ON",
			"compare each column of its key, such as those of its GROUP BY, with =")
	}
	return nil
}

// refuseLookupsOnRead refuses a lookup in the part of a view that readers compute, because they lack the past rows.
func refuseLookupsOnRead(rest *node) error {
	return firstLookupError(rest, func(n *node) error {
		return lookupError(n, "FOR SYSTEM_TIME cannot join rows that are computed on read",
			"use now() or the recursion after this join, or leave the clause out")
	})
}

func firstLookupError(root *node, check func(*node) error) (err error) {
	root.Contains(func(n *node) bool {
		if isSystemTime(n) {
			err = check(n)
		}
		return err != nil
	})
	return err
}
