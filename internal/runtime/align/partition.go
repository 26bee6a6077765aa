package align

import (
	"path"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/format/debezium"
)

// source is a source of a group.
type source struct {
	emitter.Emitter
	reader     *debezium.TransactionReader
	commits    bool // it reads the transaction topic
	partitions []*partition
	sequence   bool // some partitions are files that are read one after another
	// These list the database tables that the source reads: those that the user has declared, and those seen in its
	// events.
	declared, seen []string
}

// reads reports whether the source has the events of a table. Unless the tables are declared, it goes by the events so far
// and by the names of the topics. The names of files count only until there is an event.
func (s *source) reads(table string) bool {
	same := func(name string) bool { return debezium.SameTable(name, table) }
	switch {
	case s.commits:
		return false
	case len(s.declared) > 0:
		return slices.ContainsFunc(s.declared, same)
	}
	return slices.ContainsFunc(s.seen, same) || slices.ContainsFunc(s.partitions, func(p *partition) bool {
		if strings.HasSuffix(p.id.Topic, table) && same(p.id.Topic) {
			return true
		}
		return len(s.seen) == 0 && same(strings.TrimSuffix(path.Base(p.id.Topic), path.Ext(p.id.Topic)))
	})
}

// carriers returns the partitions that can have events of a table: those of the topic that is named after it, or else all.
func (s *source) carriers(table string) []*partition {
	named := slices.DeleteFunc(slices.Clone(s.partitions), func(p *partition) bool {
		return !strings.HasSuffix(p.id.Topic, "."+table)
	})
	if len(named) == 0 {
		return s.partitions
	}
	return named
}

// partition is a partition of a group, and what has been read ahead in it.
type partition struct {
	id     batch.Partition
	source *source
	server string // for a partition of commits, its database server: see servers.ofTopic

	from              int64 // the cursor
	taken, takenBytes int64 // the records after the cursor that the next range will contain
	bound             bool  // some of the taken records belong to a transaction

	queue   []record     // the records that have been read ahead, but not taken
	queued  int64        // the size of the queued records in bytes
	scanned int64        // the offset after the queue
	latest  *transaction // the transaction of the last record that had one
	full    bool         // the last scan skipped the partition, because its queue was full
	atEnd   bool         // the last scan reached the end of the partition
}

// hasKnownTables reports whether the partition cannot have events of a table that its source is not known to read.
func (p *partition) hasKnownTables() bool {
	s := p.source
	return s.commits || len(s.declared) > 0 || slices.ContainsFunc(s.seen, func(table string) bool {
		_, unqualified, _ := strings.Cut(table, ".") // a topic's name lacks that of the database, in PostgreSQL
		return unqualified != "" && strings.HasSuffix(p.id.Topic, "."+unqualified)
	})
}

type record struct {
	offset, bytes int64
	tx            *transaction // nil if the record has never belonged to an open transaction
}

// open returns the record's transaction, or nil if the record is free.
func (r *record) open() *transaction {
	if r.tx == nil || r.tx.done {
		return nil
	}
	return r.tx
}

// next returns the offset at which the next range ends.
func (p *partition) next() int64 {
	if len(p.queue) > 0 {
		return p.queue[0].offset
	}
	return p.scanned
}

// first returns the open transaction of the first record in the queue, or nil.
func (p *partition) first() *transaction {
	if len(p.queue) == 0 {
		return nil
	}
	return p.queue[0].open()
}

// before returns the first open transaction other than t that has a record up to an offset, or nil.
func (p *partition) before(offset int64, t *transaction) *transaction {
	for i := 0; i < len(p.queue) && p.queue[i].offset <= offset; i++ {
		if other := p.queue[i].open(); other != nil && other != t {
			return other
		}
	}
	return nil
}

// otherThan returns an open transaction other than t that has a record in the queue, or nil.
func (p *partition) otherThan(t *transaction) *transaction {
	if p.latest == t || p.latest == nil || p.latest.done {
		return nil
	}
	return p.latest
}

func (p *partition) isFull(limit emitter.Limit) bool {
	return limit.Records > 0 && p.taken >= limit.Records || limit.Bytes > 0 && p.takenBytes >= limit.Bytes
}

func (p *partition) pop() {
	r := &p.queue[0]
	p.taken = p.taken + 1
	p.takenBytes = p.takenBytes + r.bytes
	p.queued = p.queued - r.bytes
	r.tx, p.queue = nil, p.queue[1:]
}

// take takes the records up to an offset for a transaction.
func (p *partition) take(offset int64) {
	for p.bound = true; len(p.queue) > 0 && p.queue[0].offset <= offset; {
		p.pop()
	}
}

// takeFree takes free records up to the limit.
func (p *partition) takeFree(limit emitter.Limit) {
	for len(p.queue) > 0 && p.first() == nil && !p.isFull(limit) {
		p.pop()
	}
}

// plan returns the range of the records that have been taken. It fails if the emitter has to fetch them again.
func (p *partition) plan() (batch.Range, bool) {
	end := p.next()
	r, ok := p.source.Plan(p.id, p.from, emitter.Limit{Records: max(p.taken, 1)})
	if ok && r.End < end { // the master of a cluster counts offsets, not records
		r, ok = p.source.Plan(p.id, p.from, emitter.Limit{Records: end - p.from})
	}
	if r.End > end { // only a log with gaps, whose identity does not depend on the offset
		r.End, r.LeaderEpoch = end, batch.NoEpoch
	}
	return r, ok && r.End == end
}
