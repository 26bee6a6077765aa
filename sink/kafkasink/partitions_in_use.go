package kafkasink

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/internal/client/kafkaconn"
)

// A topic may have grown since another sink wrote its keys, or this one under another name. The topic's records cannot
// show that, because any producer may have placed them. So a sink relies only on the layouts that sinks have stored.

// topicVersion identifies a topic until it is recreated.
type topicVersion struct{ name, id string }

// precedent is the layout that some sink has stored for a topic.
type precedent struct {
	storedLayout
	samePipeline bool
}

// comparePrecedents orders layouts by how well they fit this sink, with the best one last. The sinks of one topic can
// differ, because one that only appends uses added partitions.
func (c *Config) comparePrecedents(a, b precedent) int {
	prefer := func(inA, inB bool) int {
		switch {
		case inA == inB:
			return 0
		case inA:
			return 1
		}
		return -1
	}
	return cmp.Or(
		prefer(a.Deletes || a.Pinned, b.Deletes || b.Pinned),
		prefer(!a.Unverified, !b.Unverified),
		prefer(a.Deletes == c.Deletes, b.Deletes == c.Deletes),
		prefer(a.samePipeline, b.samePipeline),
		prefer(!a.Moved, !b.Moved),
		// A sink takes more partitions than its precedent if the topic is empty, and the lower number then has no keys.
		cmp.Compare(a.KeyPartitions, b.KeyPartitions),
	)
}

// isPinnedInNotes reports whether a sink of the pipeline has pinned its keys in a topic. That may be this sink under
// another name, whose next tombstone is yet to come.
func (w *lossWatch) isPinnedInNotes(topic topicVersion) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.ContainsFunc(w.consulted[topic], func(p precedent) bool { return p.Pinned })
}

// keyChoice has the values for layout.KeyPartitions and layout.Unverified.
type keyChoice struct {
	partitions   int32
	isUnverified bool
}

// chooseKeyPartitions chooses the partitions of a topic that gets the sink's first keys. It takes the first of: a
// sibling's number, that of the best precedent, and all partitions.
func (w *lossWatch) chooseKeyPartitions(
	ctx context.Context, client *kgo.Client, topic string, now kafkaconn.TopicInfo,
) (keyChoice, error) {
	version := topicVersion{topic, now.ID}
	w.mu.Lock()
	siblings := w.siblings
	noted := w.consulted[version]
	w.mu.Unlock()
	for _, sibling := range siblings {
		if l, _ := sibling.layoutOf(topic); sibling.cfg.keepsKeys(l) && l.ID == now.ID && l.KeyPartitions > 0 {
			return keyChoice{l.KeyPartitions, l.Unverified}, nil
		}
	}
	if now.Partitions == 1 {
		return keyChoice{partitions: 1}, nil
	}
	filled, err := filledPartitions(ctx, client, topic)
	switch {
	case isDenied(err):
	case err != nil:
		return keyChoice{}, err
	case len(filled) == 0: // there are no keys to keep
		return keyChoice{partitions: now.Partitions}, nil
	}
	stored, err := w.cfg.precedentsInGroups(ctx, client, version)
	if err != nil {
		return keyChoice{}, err
	}
	precedents := slices.DeleteFunc(append(stored, noted...), func(p precedent) bool { return p.KeyPartitions == 0 })
	if len(precedents) == 0 {
		return keyChoice{partitions: now.Partitions, isUnverified: true}, nil
	}
	best := slices.MaxFunc(precedents, w.cfg.comparePrecedents)
	return keyChoice{min(best.KeyPartitions, now.Partitions), best.Unverified}, nil
}

// precedentsInGroups returns the layouts of a topic in the progress of all sinks whose groups the user may describe.
func (c *Config) precedentsInGroups(ctx context.Context, client *kgo.Client, topic topicVersion) (found []precedent, _ error) {
	admin := kadm.NewClient(client)
	listed, err := admin.ListGroups(ctx)
	if _, denied := errors.AsType[*kadm.AuthError](err); err != nil && !denied {
		return nil, err
	}
	groups := slices.DeleteFunc(listed.Groups(), func(name string) bool { return !strings.HasPrefix(name, groupPrefix) })
	for _, group := range admin.FetchManyOffsets(ctx, groups...) {
		isHidden := errors.Is(group.Err, kerr.GroupAuthorizationFailed) || errors.Is(group.Err, kerr.GroupIDNotFound)
		if group.Err != nil && !isHidden {
			return nil, group.Err
		}
		var meta stamp
		progress := group.Fetched[topic.name][0]
		if json.Unmarshal([]byte(progress.Metadata), &meta) == nil && meta.Topic.ID == topic.id {
			found = append(found, precedent{storedLayout: meta.Topic.storedLayout, samePipeline: meta.Pipeline == c.Pipeline})
		}
	}
	return found, nil
}

// offsetRange is a half-open range of offsets.
type offsetRange struct{ start, end int64 }

// filledPartitions returns the offsets of each partition that has records.
func filledPartitions(ctx context.Context, client *kgo.Client, topic string) (map[int32]offsetRange, error) {
	admin := kadm.NewClient(client)
	starts, err := admin.ListStartOffsets(ctx, topic)
	if err := cmp.Or(err, starts.Error()); err != nil {
		return nil, err
	}
	ends, err := admin.ListEndOffsets(ctx, topic)
	filled := map[int32]offsetRange{}
	for number, end := range ends[topic] {
		if start := starts[topic][number].Offset; start < end.Offset {
			filled[number] = offsetRange{start, end.Offset}
		}
	}
	return filled, cmp.Or(err, ends.Error())
}

// isDenied reports whether the user may not read a topic.
func isDenied(err error) bool { return errors.Is(err, kerr.TopicAuthorizationFailed) }
