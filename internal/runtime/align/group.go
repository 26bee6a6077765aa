package align

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/op/cdc"
	"github.com/tridentd/tridentd/internal/plan"
)

// Config configures a Group.
type Config struct {
	*plan.Transactions
	Emitters []emitter.Emitter // of all the pipeline's sources
	// Cursor returns the offset at which a partition's next range starts.
	Cursor func(batch.Partition) int64
	// Tables lists, by source, the database tables that earlier runs have seen. For the source of the commits, it lists
	// the names of the servers instead. Learn durably adds the nth name to a source's list.
	Tables map[string][]string
	Learn  func(ctx context.Context, source string, n int, table string) error
	// MaxBytes bounds the records of one transaction, which are all in memory at once.
	MaxBytes int64
	Logger   hclog.Logger
	Speller  phrase.Speller
}

// Group chooses the ranges of the sources of one plan.Transactions. Choose, FoundServer, LeaveOut, Stale and Reset must
// not be called concurrently. The other methods may be called at any time.
type Group struct {
	cfg     Config
	members []*source // the last member reads the transaction topic
	sources []*source // the members that are read: see LeaveOut
	timeout time.Duration

	valid      bool
	partitions map[batch.Partition]*partition
	servers    servers
	open       map[key]*transaction
	applied    idSet
	now        time.Time
	since      time.Time // when the latest wait began; zero if a transaction has been complete since
	warned     bool      // that wait has ended with a warning

	mu   sync.Mutex // guards wait; a leaf
	wait *wait      // nil unless the last Choose has found nothing to do, although there are records
}

// NewGroup returns a new group. It is stale, so Reset must be called before Choose.
func NewGroup(cfg Config) *Group {
	g := &Group{cfg: cfg}
	g.servers.topics = map[stream]string{}
	commits := new(source)
	for _, em := range cfg.Emitters {
		if em.ID() == cfg.Commits {
			commits.Emitter = em
		}
		t := cfg.Sources[em.ID()]
		if t == nil {
			continue
		}
		s := &source{Emitter: em, reader: debezium.NewTransactionReader(t.NewReader), declared: t.Tables}
		s.seen = slices.Clone(cfg.Tables[em.ID()])
		g.sources = append(g.sources, s)
		g.timeout = max(g.timeout, t.Timeout)
		g.servers.one = g.servers.one || t.OneServer
		commits.reader = cmp.Or(commits.reader, s.reader)
	}
	g.sources = append(g.sources, commits)
	commits.commits = true
	g.members = g.sources
	if !g.servers.one {
		g.servers.names = slices.Clone(cfg.Tables[cfg.Commits])
	}
	return g
}

// LeaveOut makes the group ignore the paused sources. The group reads nothing if the source of the commits is paused,
// or if all others are. It becomes stale when the set of sources changes.
func (g *Group) LeaveOut(paused func(source string) bool) {
	read := slices.DeleteFunc(slices.Clone(g.members), func(s *source) bool { return paused(s.ID()) })
	if len(read) < 2 || !read[len(read)-1].commits {
		read = nil
	}
	if !slices.Equal(read, g.sources) {
		g.sources = read
		g.valid = false
		g.publish(nil)
	}
}

// Has reports whether the group chooses the ranges of a source.
func (g *Group) Has(source string) bool {
	return source == g.cfg.Commits || g.cfg.Sources[source] != nil
}

// Stale reports whether Reset must be called, because the cursors are not where the group has left them, or
// because it has found another server.
func (g *Group) Stale() bool {
	for id, p := range g.partitions { // order: whether there is one
		g.valid = g.valid && p.from == g.cfg.Cursor(id)
	}
	return !g.valid
}

// Reset starts again from the cursors, which must all be committed. applied yields the stored commits.
func (g *Group) Reset(applied iter.Seq2[cdc.AppliedCommit, error]) error {
	g.partitions = map[batch.Partition]*partition{}
	g.open = map[key]*transaction{}
	g.applied = idSet{}
	g.servers.haveTopics = false
	g.list()
	g.servers.changed = false
	for c, err := range applied {
		if err != nil {
			return err
		}
		switch p := g.partitions[c.Partition]; {
		case p == nil:
			g.applied.load(hashOn(g.servers.ofTopic(c.Partition.Topic), c.ID))
		case c.Offset < p.from: // the offsets may have been reset
			g.applied.load(hashOn(p.server, c.ID))
		}
	}
	g.valid = true
	return nil
}

// list brings the partitions up to date.
func (g *Group) list() {
	for _, s := range g.sources {
		s.partitions = s.partitions[:0]
		for _, id := range s.Partitions() {
			p := g.partitions[id]
			if p == nil {
				from := g.cfg.Cursor(id)
				p = &partition{id: id, source: s, from: from, scanned: from}
				g.partitions[id] = p
				if s.commits {
					g.servers.assign(p)
				}
			}
			s.partitions = append(s.partitions, p)
		}
	}
}

func (g *Group) all() iter.Seq[*partition] {
	return func(yield func(*partition) bool) {
		for _, s := range g.sources {
			if slices.ContainsFunc(s.partitions, func(p *partition) bool { return !yield(p) }) {
				return
			}
		}
	}
}

func (g *Group) commits() []*partition { return g.sources[len(g.sources)-1].partitions }

// Choose returns the group's ranges for a batch with the given timestamp. Whole transactions may exceed the limit.
func (g *Group) Choose(ctx context.Context, limit emitter.Limit, now time.Time) (ranges []batch.Range, err error) {
	defer func() { g.valid = err == nil && !g.servers.changed }()
	if len(g.sources) == 0 {
		return nil, nil
	}
	g.now = now
	g.list()
	for more := true; more; {
		if more, err = g.scan(ctx, limit); err != nil {
			return nil, err
		}
		if g.servers.changed {
			g.publish(nil)
			return nil, nil
		}
		if err := g.checkServers(); err != nil {
			return nil, err
		}
		g.noteTopicsOfCommits()
		g.advance(limit)
		var planned bool
		ranges, planned = g.cut()
		if len(ranges) > 0 || !planned {
			g.publish(nil)
			return ranges, nil
		}
		if !more {
			if more, err = g.stall(); err != nil {
				return nil, err
			}
		}
	}
	g.publish(g.blocker())
	return nil, nil
}

// advance takes the transactions that are ready and the free records, up to the limit.
func (g *Group) advance(limit emitter.Limit) {
	for progress := true; progress; {
		progress = false
		for _, p := range g.commits() {
			p.takeFree(emitter.Limit{})
			if t := p.first(); t != nil && g.isComplete(t) && t.isFirst() && t.fits(limit) {
				g.finish(t)
				progress, g.since = true, time.Time{}
			}
		}
	}
	for _, s := range g.sources {
		for _, p := range s.partitions {
			p.takeFree(limit)
			if s.sequence && len(p.queue) > 0 {
				break // a tombstone in the next file must not overtake its delete
			}
		}
	}
}

// isComplete reports whether the group has seen a transaction's commit and all its events for the tables that the
// pipeline reads.
func (g *Group) isComplete(t *transaction) bool {
	for range t.missing(g.sources) {
		return false
	}
	return t.ended && g.unread(t) == nil && g.absent(t) == nil
}

// hasUnknownTable reports whether a transaction has changed a table that no source is known to read.
func (g *Group) hasUnknownTable(t *transaction) bool {
	return slices.ContainsFunc(t.counts, func(c debezium.Count) bool {
		return !slices.ContainsFunc(g.sources, func(s *source) bool { return s.reads(c.Table) })
	})
}

// absent returns a source that has no topic or file yet and no known tables, if t has changed an unknown table. Such a
// source may still get events of t. Otherwise it returns nil.
func (g *Group) absent(t *transaction) *source {
	for _, s := range g.sources {
		if !s.commits && len(s.partitions)+len(s.declared)+len(s.seen) == 0 && g.hasUnknownTable(t) {
			return s
		}
	}
	return nil
}

// unread returns a partition that may have events of a transaction for an unknown table, or nil.
func (g *Group) unread(t *transaction) *partition {
	if !g.hasUnknownTable(t) {
		return nil
	}
	for p := range g.all() {
		if !p.atEnd && p.otherThan(t) == nil && !p.hasKnownTables() {
			return p
		}
	}
	return nil
}

// finish takes the events of a transaction that nothing holds back, and makes its other records free.
func (g *Group) finish(t *transaction) {
	t.done = true
	delete(g.open, t.key)
	g.applied.add(t.hash())
	for _, part := range t.parts {
		part.take(part.last)
	}
}

// cut returns the ranges of the records that have been taken. ok is false if an emitter cannot yet plan a range that
// has records of a transaction.
func (g *Group) cut() (ranges []batch.Range, ok bool) {
	for p := range g.all() {
		if p.next() == p.from {
			continue
		}
		if r, ok := p.plan(); ok {
			ranges = append(ranges, r)
		} else if p.bound {
			return nil, false
		}
	}
	for _, r := range ranges {
		p := g.partitions[r.Partition]
		p.from = r.End
		p.taken = 0
		p.takenBytes = 0
		p.bound = false
	}
	return ranges, true
}

// blocker returns the transaction that the group waits for, or nil.
func (g *Group) blocker() *transaction {
	for _, p := range g.commits() {
		if t := p.first(); t != nil {
			return t
		}
	}
	for p := range g.all() {
		if t := p.first(); t != nil {
			return t
		}
	}
	return nil
}

// These are the settings that help with a transaction that does not complete.
var (
	timeoutSetting = phrase.Option("transaction_timeout").Where("on the source").InGo("debezium.Format.TransactionTimeout")
	underTables    = phrase.Under(phrase.Option("tables").InGo("debezium.Format.Tables"))
)

var remedyIncomplete = phrase.Of("if events were filtered out, or lost before this pipeline read them, %s: "+
	"what has arrived of such a transaction is then applied, with a warning", phrase.Set(timeoutSetting))

// stall is called when nothing can be taken. It reports whether it has given up on a transaction.
func (g *Group) stall() (gaveUp bool, _ error) {
	for t := g.blocker(); t != nil; t = g.blocker() {
		if g.since.IsZero() || t.seen.After(g.since) { // the transactions that a wait begins with share its timeout
			g.since, g.warned = g.now, false
		}
		cause, err := g.check(t)
		if err != nil || cause == "" {
			return gaveUp, err
		}
		if !g.warned {
			g.cfg.Logger.Warn("a source transaction is applied in part, and later ones may be", "transaction", t.id, "cause", cause)
		}
		if _, orphan := t.obstacle(); orphan != nil {
			t = orphan
		}
		if !t.isFirst() {
			t.parts = nil
		}
		g.finish(t)
		gaveUp, g.warned = true, true
		if len(t.arrived) > 0 {
			break // there may be more to read ahead
		}
		for _, p := range g.commits() {
			p.takeFree(emitter.Limit{})
		}
		if next := g.blocker(); next != nil && (!next.ended || g.isComplete(next)) {
			break
		}
	}
	return gaveUp, nil
}

// check returns the reason to give up on a transaction, or "" to keep waiting. If the transaction cannot be applied
// whole and the user has set no timeout, it returns an error.
func (g *Group) check(t *transaction) (cause string, _ error) {
	cause = g.hopeless(t)
	code := batch.CodeIncompleteTransaction
	remedy := remedyIncomplete
	if g.isTooLarge(t) {
		cause = fmt.Sprintf("its events and the records between them have more than %d bytes, and one batch must hold them all", g.cfg.MaxBytes)
		code = batch.CodeBatchTooLarge
		remedy = phrase.Of("raise memory_limit and batch.max_bytes; with %s, such a transaction is applied in several batches",
			timeoutSetting)
	}
	switch {
	case cause != "" && g.timeout == 0:
		at := t.location()
		return "", phrase.NewError(batch.Permanent, code, "plan",
			fmt.Errorf("source transaction %s cannot be applied whole: %s", t.id, cause), remedy).At(at.Partition, at.Offset)
	case cause == "" && g.timeout > 0 && g.now.Sub(g.since) >= g.timeout:
		return g.describe(t), nil
	}
	return cause, nil
}

// isTooLarge reports whether a transaction exceeds MaxBytes, or whether that limit keeps the rest of it from being read.
func (g *Group) isTooLarge(t *transaction) bool {
	isStuck := func(p *partition) bool {
		return p.first() == t && p.otherThan(t) == nil && p.queued > g.cfg.MaxBytes && !p.atEnd
	}
	mayBring := func(p *partition) bool { return !p.atEnd && p.otherThan(t) == nil && !isStuck(p) }
	for m := range t.missing(g.sources) {
		if all := m.source.carriers(m.Table); slices.ContainsFunc(all, isStuck) && !slices.ContainsFunc(all, mayBring) {
			return true
		}
	}
	if p := g.unread(t); p != nil && isStuck(p) {
		return true
	}
	return t.bytes > g.cfg.MaxBytes
}

// hopeless says why a transaction can never be complete, or returns "". It can tell only if there is one partition of
// commits. Then t is the next to commit, so none of its events can follow those of another open transaction in a
// partition.
func (g *Group) hopeless(t *transaction) string {
	if !t.ended || len(g.commits()) != 1 {
		return ""
	}
	for m := range t.missing(g.sources) {
		carriers := m.source.carriers(m.Table)
		if len(carriers) > 0 && !slices.ContainsFunc(carriers, func(p *partition) bool { return p.otherThan(t) == nil }) {
			return fmt.Sprintf("%s, and continues with transaction %s", m, carriers[0].otherThan(t).id)
		}
	}
	if p, other := t.obstacle(); other != nil {
		return fmt.Sprintf("%s has events of transaction %s before its own, and source %s has no commit of that one before it",
			p.id, other.id, g.cfg.Commits)
	}
	return ""
}

// describe says what a transaction waits for.
func (g *Group) describe(t *transaction) string {
	if !t.ended && t.server != "" {
		return fmt.Sprintf("its commit has not arrived in source %s, in a topic such as %s.transaction", g.cfg.Commits, t.server)
	}
	if !t.ended {
		return fmt.Sprintf("its commit has not arrived in source %s", g.cfg.Commits)
	}
	for m := range t.missing(g.sources) {
		if s := m.source; len(s.declared)+len(s.seen) == 0 {
			return g.cfg.Speller.Sprintf("%s; if the source has another table of that name, list it %s", m, underTables)
		}
		return m.String()
	}
	if s := g.absent(t); s != nil {
		return g.cfg.Speller.Sprintf("source %s has no topic or file yet, and may get some of its events; "+
			"list that source's tables %s", s.ID(), underTables)
	}
	if p := g.unread(t); p != nil {
		return fmt.Sprintf("%s may have more of its events", p.id)
	}
	return "the commit of an earlier transaction has not arrived in source " + g.cfg.Commits
}
