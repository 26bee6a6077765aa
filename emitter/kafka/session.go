package kafka

import (
	"errors"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// session is a fetch session with one broker (KIP-227). The broker remembers the partitions of the last request, so
// that requests and responses carry only those that have changed. The zero value asks for a new session.
type session struct {
	id    int32 // 0 until the broker has granted one
	epoch int32 // 0 makes the next request a full one, which replaces the session
	// held is what the broker remembers once it has answered the last request.
	held map[partitionKey]sessionEntry
}

type partitionKey struct {
	topic  string
	number int32
}

type sessionEntry struct {
	topicID         topicID
	offset          int64
	epoch, maxBytes int32
}

// reduce turns a full request into the session's next one, and reports whether that is incremental.
func (s *session) reduce(req *kmsg.FetchRequest) (incremental bool) {
	req.SessionID, req.SessionEpoch = s.id, s.epoch
	before := s.held
	s.held = make(map[partitionKey]sessionEntry, len(before))
	topics := req.Topics[:0]
	for _, t := range req.Topics {
		changed := t.Partitions[:0]
		for _, p := range t.Partitions {
			key := partitionKey{t.Topic, p.Partition}
			entry := sessionEntry{t.TopicID, p.FetchOffset, p.CurrentLeaderEpoch, p.PartitionMaxBytes}
			if old, ok := before[key]; !ok || old != entry {
				changed = append(changed, p)
			}
			s.held[key] = entry
			delete(before, key)
		}
		t.Partitions = changed
		if len(changed) > 0 {
			topics = append(topics, t)
		}
	}
	req.Topics = topics
	forgotten := map[string]int{} // index in req.ForgottenTopics
	for key, entry := range before {
		i, ok := forgotten[key.topic]
		if !ok {
			i, forgotten[key.topic] = len(req.ForgottenTopics), len(req.ForgottenTopics)
			req.ForgottenTopics = append(req.ForgottenTopics,
				kmsg.FetchRequestForgottenTopic{Topic: key.topic, TopicID: entry.topicID})
		}
		req.ForgottenTopics[i].Partitions = append(req.ForgottenTopics[i].Partitions, key.number)
	}
	return s.epoch > 0
}

// advance moves to the next request after a response with the given session ID. A broker that has no sessions, or no
// room for another, answers with 0.
func (s *session) advance(id int32) {
	s.id = id
	if id == 0 {
		s.reset()
		return
	}
	s.epoch = s.epoch%math.MaxInt32 + 1
}

// reset makes the next request a full one.
func (s *session) reset() { s.epoch, s.held = 0, nil }

// endsSession reports whether a broker refuses only the session, as it does after evicting it or restarting.
func endsSession(err error) bool {
	return errors.Is(err, kerr.FetchSessionIDNotFound) || errors.Is(err, kerr.InvalidFetchSessionEpoch) ||
		errors.Is(err, kerr.FetchSessionTopicIDError)
}
