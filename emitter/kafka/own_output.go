package kafka

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/kafkaconn"
	"github.com/tridentd/tridentd/internal/client/ownoutput"
)

// ownTopics keeps a pattern from matching the topics that the pipeline writes.
type ownTopics struct {
	ownoutput.Set
	// leftOut has the decision for each topic that has the name of such a topic.
	leftOut sync.Map
}

// leaveOutOwn removes the pipeline's own topics from those that the pattern matches, unless they have a saved position.
func (e *Emitter) leaveOutOwn(ctx context.Context, m map[string]*kmsg.MetadataResponseTopic, saved []batch.Position) error {
	for _, name := range sortedKeys(m) {
		hasName := func(t ownoutput.Topic) bool { return t.Name == name }
		if !e.own.IsJournal(name) && !slices.ContainsFunc(e.own.Topics, hasName) && !slices.Contains(e.own.LeftOut, name) {
			continue
		}
		leftOut, err := e.leavesOut(ctx, name, saved)
		if err != nil {
			return err
		}
		if leftOut {
			delete(m, name)
		}
	}
	return nil
}

func (e *Emitter) leavesOut(ctx context.Context, name string, saved []batch.Position) (bool, error) {
	if decision, ok := e.own.leftOut.Load(name); ok {
		return decision.(bool), nil
	}
	isRead := slices.ContainsFunc(saved, func(p batch.Position) bool { return p.Topic == name })
	isOwn, err := e.isOwn(ctx, name)
	switch {
	case err != nil && !isRead:
		return false, fmt.Errorf("checking whether topic %s is the one that a sink writes: %w", name, err)
	case isOwn && isRead:
		e.log.Warn(ownoutput.LoopWarning, "topic", name,
			"remedy", "change the pattern to exclude the topic, or list the topics by name if the loop is intended")
	case isOwn:
		e.log.Info("the pattern leaves out a topic that the pipeline writes", "topic", name)
	case !isRead && slices.Contains(e.own.LeftOut, name):
		isOwn = true
		e.log.Warn(ownoutput.FormerWarning, "topic", name,
			"remedy", "change the pattern to exclude the topic, or list the topics by name to read it")
	}
	e.own.leftOut.Store(name, isOwn && !isRead)
	return isOwn && !isRead, nil
}

// noteLeftOut reports the topics of sinks that the pattern has left out so far.
func (o *ownTopics) noteLeftOut() {
	for _, t := range o.Topics {
		if decision, ok := o.leftOut.Load(t.Name); ok && decision.(bool) && o.NoteLeftOut != nil {
			o.NoteLeftOut(t.Name)
		}
	}
}

// isOwn reports whether the pipeline writes a topic. A sink may also write to one of the same name in another cluster.
func (e *Emitter) isOwn(ctx context.Context, name string) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, e.cfg.Timeout)
	defer cancel()
	for _, t := range e.own.Topics {
		if t.Name != name {
			continue
		}
		if e.sharesBroker(t) {
			return true, nil
		}
		read, err := kafkaconn.IdentifyTopic(ctx, e.client, name)
		if err != nil {
			return false, err
		}
		if written, err := t.Identify(ctx); err != nil || written.Matches(read) {
			return err == nil, err
		}
	}
	return e.own.IsJournal(name), nil
}

func (e *Emitter) sharesBroker(t ownoutput.Topic) bool {
	return slices.ContainsFunc(t.Brokers, func(b string) bool { return slices.Contains(e.cfg.Brokers, b) })
}

// readsRouted is an ownoutput.Pattern.
func (e *Emitter) readsRouted(ctx context.Context, sink ownoutput.Topic, routed string) (bool, error) {
	if !e.pattern.MatchString(routed) {
		return false, nil
	}
	if isOwn, err := e.isOwn(ctx, routed); isOwn || err != nil { // leavesOut decides about those
		return false, err
	}
	if e.sharesBroker(sink) {
		return true, nil
	}
	ctx, cancel := context.WithTimeout(ctx, e.cfg.Timeout)
	defer cancel()
	read, err := kafkaconn.IdentifyTopic(ctx, e.client, sink.Name) // unlike the routed topic, this one must exist
	if err != nil {
		return false, err
	}
	written, err := sink.Identify(ctx)
	return err == nil && written == read, err
}
