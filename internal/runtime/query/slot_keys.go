package query

import (
	"bytes"
	"slices"
	"sort"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// groupSpans is the number of spans whose results are computed from one round of requests to the slots.
const groupSpans = 128

// resultsInSlots emits the results for some spans of an operator's keys. The slots of a cluster hold its rows.
func (n *enumerator) resultsInSlots(spans []Span) error {
	for group := range slices.Chunk(spans, groupSpans) {
		n.group = keyGroup{parts: map[indexPart]*fetchedPart{}}
		for _, span := range group {
			if isOneKey(n.e, span) {
				n.group.keys = append(n.group.keys, span.From)
			}
		}
		if err := n.resultsOfGroup(group); err != nil {
			return err
		}
	}
	return nil
}

func (n *enumerator) resultsOfGroup(spans []Span) error {
	if !n.e.Process().IndexOnly {
		return eachRow(n.ctx, n.snap, n.e.OwnState().Schema.Name, ResultKeys{Pace: n.pace, inSlots: spans}, n.results)
	}
	for _, span := range spans {
		if err := n.indexedKeys(ResultKeys{From: span.From, To: span.To}); err != nil {
			return err
		}
	}
	return nil
}

// isOneKey reports whether a span is one whole key of an exchange's operator.
func isOneKey(e *plan.Exchange, span Span) bool {
	rest, err := afterKey(e, span.From)
	return err == nil && len(rest) == 0 && bytes.Equal(span.To, enc.PrefixEnd(span.From))
}

// keyGroup is a set of an operator's keys that are fetched together. The first read from a part of the operator's index
// fetches that part for all keys in the group.
type keyGroup struct {
	keys  [][]byte
	parts map[indexPart]*fetchedPart
}

type indexPart struct {
	state  string
	number int
}

// fetchedPart has all rows in some spans of an index. Both are sorted.
type fetchedPart struct {
	spans []Span
	rows  []pebblestate.Row
}

// groupCursor is an index.Cursor that seeks in the rows of a keyGroup where it can. Such a seek finds only the rows of
// the key in which it begins, which are all that an operator reads.
type groupCursor struct {
	slotCursor
	group *keyGroup
}

// Seek implements index.Cursor.
func (c *groupCursor) Seek(shard int, from []byte) (key, value []byte, _ error) {
	p, err := c.partOf(shard, from)
	if err != nil {
		return nil, nil, err
	}
	i := sort.Search(len(p.spans), func(i int) bool { return bytes.Compare(p.spans[i].To, from) > 0 })
	if i == len(p.spans) || bytes.Compare(from, p.spans[i].From) < 0 {
		return c.slotCursor.Seek(shard, from)
	}
	rows := p.rows[countBefore(p.rows, from):countBefore(p.rows, p.spans[i].To)]
	if len(rows) == 0 {
		return nil, nil, nil
	}
	return rows[0].Key, nonNil(rows[0].Value), nil
}

// partOf returns the group's rows in the part of the index that contains a stored key. It fetches at most aheadBytes,
// and omits the keys whose rows do not fit.
func (c *groupCursor) partOf(shard int, stored []byte) (*fetchedPart, error) {
	rest, ok := bytes.CutPrefix(stored, shardStart(shard))
	if len(c.group.keys) == 0 || !ok || len(rest) == 0 {
		return new(fetchedPart), nil
	}
	id := indexPart{c.name, int(rest[0])}
	if p := c.group.parts[id]; p != nil {
		return p, nil
	}
	p := new(fetchedPart)
	for _, key := range c.group.keys {
		prefix := append(index.AppendPart(nil, state.ShardOf(key, c.snap.Shards()), id.number), key...)
		p.spans = append(p.spans, Span{prefix, enc.PrefixEnd(prefix)})
	}
	slices.SortFunc(p.spans, func(a, b Span) int { return bytes.Compare(a.From, b.From) })
	size := 0
	for row, err := range ReadSlots(c.ctx, c.snap, SlotReadOf(c.name, p.spans)) {
		if err != nil {
			return nil, err
		}
		const perRow = 48
		size += perRow + len(row.Key) + len(row.Value)
		if size > aheadBytes {
			p.spans = slices.DeleteFunc(p.spans, func(s Span) bool { return bytes.Compare(s.To, row.Key) > 0 })
			break
		}
		p.rows = append(p.rows, row)
	}
	c.group.parts[id] = p
	return p, nil
}

// countBefore returns how many of some sorted rows have a smaller key.
func countBefore(rows []pebblestate.Row, key []byte) int {
	return sort.Search(len(rows), func(i int) bool { return bytes.Compare(rows[i].Key, key) >= 0 })
}
