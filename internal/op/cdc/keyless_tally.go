package cdc

import (
	"slices"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/mem"
)

// tally says how many copies of one row each database table has. It has no element for a table without any.
type tally []share

type share struct {
	table  string // see tableIDs; empty if it is unknown
	copies int64
}

// tableIDs identifies database tables across servers. It caches the last ID, because events come in runs.
type tableIDs struct {
	table, id string
	log       int64
}

// of returns the ID of an event's table. That is its name alone if the server is unknown.
func (c *tableIDs) of(e *Event) string {
	if e.Table == "" || e.Position.Log == 0 {
		return e.Table
	}
	if e.Table != c.table || e.Position.Log != c.log {
		c.table = strings.Clone(e.Table)
		c.log = e.Position.Log
		c.id = idPrefix(c.table) + strconv.FormatInt(c.log, 36)
	}
	return c.id
}

// idPrefix begins the IDs of a table on all known servers.
func idPrefix(table string) string { return table + "\x00" }

func (t tally) copies() (n int64) {
	for _, s := range t {
		n += s.copies
	}
	return n
}

func (t tally) find(table string) int {
	return slices.IndexFunc(t, func(s share) bool { return s.table == table })
}

func (t *tally) insert(table string) {
	if i := t.find(table); i >= 0 {
		(*t)[i].copies++
		return
	}
	*t = append(*t, share{table, 1})
}

// delete removes a copy, and returns false if there is none. If the table has none, it has been renamed or was stored
// without its server, and the copy is that of the oldest share.
func (t *tally) delete(table string) bool {
	if len(*t) == 0 {
		return false
	}
	i := max(t.find(table), 0)
	(*t)[i].copies--
	if (*t)[i].copies == 0 {
		*t = slices.Delete(*t, i, i+1)
	}
	return true
}

// truncate removes the copies of a table. The empty name stands for any table, and an idPrefix for its table on all
// known servers.
func (t *tally) truncate(table string) {
	isPrefix := table == "" || strings.HasSuffix(table, idPrefix(""))
	*t = slices.DeleteFunc(*t, func(s share) bool {
		return s.table == "" || s.table == table || isPrefix && strings.HasPrefix(s.table, table)
	})
}

func (t tally) append(b []byte) []byte {
	return enc.AppendList(b, t, func(b []byte, s share) []byte { return enc.AppendVarint(enc.AppendString(b, s.table), s.copies) })
}

// load sets t to a stored tally, and refers to its bytes. b is nil if there is none.
func (t *tally) load(b []byte) error {
	*t = (*t)[:0]
	if b == nil {
		return nil
	}
	r := enc.NewReader(b)
	for range r.Count(1) {
		*t = append(*t, share{mem.Text(r.Bytes()), r.Varint()})
	}
	return r.Done()
}
