package kafkasink

import (
	"context"
	"fmt"
	"time"

	"github.com/tridentd/tridentd/internal/base/logging"
	"github.com/tridentd/tridentd/internal/base/phrase"
)

// minCheckedAge is the age below which a timestamp is not compared with the topic's limits. Live output thus
// needs no request for its settings.
const minCheckedAge = time.Second

var retentionRemedy = phrase.Of("set the topic's message.timestamp.type to LogAppendTime, raise its retention.ms, or %s "+
	"on the sink; the first and the last protect only the records that are written afterwards",
	phrase.Set(phrase.Option("timestamp", "now()").InGo("kafka.Target.Timestamp with a function that returns the zero time")))

// checkRetention warns, once for each topic, if the brokers may delete a record with this timestamp at once. That takes
// Config.ExactTimestamps.
func (s *Sink) checkRetention(ctx context.Context, topic string, timestamp time.Time) {
	age := time.Since(timestamp)
	if age < minCheckedAge || s.pastRetention[topic] {
		return
	}
	rules := s.rulesOf(ctx, topic)
	if age.Milliseconds() < rules.retention {
		return
	}
	s.pastRetention[topic] = true
	limit := fmt.Sprintf("the topic's retention of %s", time.Duration(rules.retention)*time.Millisecond)
	if !rules.known {
		limit = "Kafka's default retention of 7 days (the topic's own cannot be read)"
	}
	logging.Warn(s.log, logging.Warning{
		Subject: s.cfg.subject(topic, "retention"),
		Text: fmt.Sprintf("a record has the timestamp %s, which is past %s; the brokers may delete such records "+
			"within minutes, before they are read", timestamp.UTC().Format(time.RFC3339), limit),
		Remedy: retentionRemedy,
	})
}
