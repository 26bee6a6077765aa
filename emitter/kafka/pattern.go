package kafka

import (
	"cmp"
	"context"
	"encoding/base64"
	"maps"
	"regexp/syntax"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/internal/base/sorting"
)

// matching returns the metadata of the topics that the pattern matches. A listing of all topics omits those that the
// user may not describe, as if they were deleted. The known topics that it lacks are therefore requested by name, which
// tells the two cases apart.
func (e *Emitter) matching(ctx context.Context, saved []batch.Position) (map[string]*kmsg.MetadataResponseTopic, error) {
	m, err := e.metadata(ctx, nil)
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(m, func(name string, t *kmsg.MetadataResponseTopic) bool {
		return t.IsInternal || !e.pattern.MatchString(name)
	})
	if err := e.leaveOutOwn(ctx, m, saved); err != nil {
		return nil, err
	}
	e.mu.RLock()
	missing := sortedKeys(e.topics)
	e.mu.RUnlock()
	for _, pos := range saved {
		if e.pattern.MatchString(pos.Topic) && pos.Topic != "" {
			missing = append(missing, pos.Topic)
		}
	}
	missing = slices.DeleteFunc(missing, func(name string) bool { return m[name] != nil })
	if len(missing) == 0 {
		return m, nil
	}
	slices.Sort(missing)
	named, err := e.metadata(ctx, slices.Compact(missing))
	maps.Copy(m, named)
	return m, err
}

// deletedTopic is a topic of the pattern that no longer exists. The store keeps its positions, so a new topic of the
// same name cannot join as if it were unknown.
type deletedTopic struct {
	identity  string
	positions []batch.Position
}

// retire takes a deleted topic's partition out of planning if a pattern chose it, and reports whether it did.
func (e *Emitter) retire(p *partition, err *batch.Error) bool {
	if e.pattern == nil || err.Code != batch.CodeTopicMissing {
		return false
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	e.log.Warn("a topic that matched the pattern was deleted; it is no longer read",
		"topic", p.id.Topic, "partition", p.id.Number, "offset", p.buf.planned)
	if p.state != unresolved { // the store has its position, or is about to
		pos := p.position()
		if pos.Next != p.buf.planned {
			pos.Next, pos.LeaderEpoch = p.buf.planned, batch.NoEpoch
		}
		e.noteDeleted(pos)
	}
	e.buffered.Add(-p.buf.total)
	p.failed = true
	delete(e.partitions, p.id)
	e.sorted = slices.DeleteFunc(e.sorted, func(q *partition) bool { return q == p })
	e.order = slices.DeleteFunc(e.order, func(id batch.Partition) bool { return id == p.id })
	e.signal() // a merge may have waited for it
	return true
}

// noteDeleted remembers the position of a partition whose topic no longer exists. The caller holds e.mu.
func (e *Emitter) noteDeleted(pos batch.Position) {
	d := e.deleted[pos.Topic]
	if d == nil {
		d = &deletedTopic{identity: pos.Identity}
		e.deleted[pos.Topic] = d
	}
	d.positions = append(d.positions, pos)
}

// reappeared handles a deleted topic that the metadata lists again. If its ID proves that it is the same topic, it is
// read from its positions. Otherwise the source fails, and reappeared returns false. The caller holds e.mu.
func (e *Emitter) reappeared(d *deletedTopic, mt *kmsg.MetadataResponseTopic) bool {
	first := d.positions[0]
	if id := formatID(mt.TopicID); id == "" || id != d.identity {
		e.report(topicChanged(first.Partition, first.Next, cmp.Or(d.identity, "unknown"), cmp.Or(id, "unknown")))
		return false
	}
	delete(e.deleted, first.Topic)
	for _, pos := range d.positions {
		e.resume(pos, mt.TopicID)
	}
	sorting.Sort(e.order, batch.Partition.Compare)
	return true
}

// parseID is the inverse of formatID.
func parseID(text string) (id topicID) {
	if b, err := base64.RawURLEncoding.DecodeString(text); err == nil && len(b) == len(id) {
		copy(id[:], b)
	}
	return id
}

// needsInvalidChar reports whether every match of re contains a literal character that no topic name has.
func needsInvalidChar(re *syntax.Regexp) bool {
	switch re.Op {
	case syntax.OpLiteral:
		return slices.ContainsFunc(re.Rune, func(c rune) bool { return !strings.ContainsRune(names.TopicChars, c) })
	case syntax.OpConcat, syntax.OpCapture, syntax.OpPlus:
		return slices.ContainsFunc(re.Sub, needsInvalidChar)
	case syntax.OpAlternate:
		return !slices.ContainsFunc(re.Sub, func(sub *syntax.Regexp) bool { return !needsInvalidChar(sub) })
	default:
		return false
	}
}
