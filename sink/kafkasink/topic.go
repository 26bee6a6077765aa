package kafkasink

import (
	"context"
	"errors"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// topicRules are the settings by which a topic refuses or deletes records.
type topicRules struct {
	known     bool // the brokers have reported them
	denied    bool // the user may not read them
	compacted bool // records need a key
	// maxAhead and maxBehind are how far a timestamp may be from the broker's clock, in milliseconds.
	maxAhead, maxBehind int64
	maxBytes            int64
	retention           int64             // how long after its own timestamp a record is kept, in milliseconds
	settings            map[string]string // the whole configuration; nil unless known
}

// defaultRules are those of Kafka 4. They apply if the user may not describe the topic's configuration.
var defaultRules = topicRules{
	maxAhead: time.Hour.Milliseconds(), maxBehind: math.MaxInt64, maxBytes: math.MaxInt64,
	retention: (7 * 24 * time.Hour).Milliseconds(),
}

// describeTopic reads the rules of a topic. It falls back on defaultRules, since the broker enforces the real ones.
func describeTopic(ctx context.Context, client *kgo.Client, topic string) topicRules {
	ctx, cancel := context.WithTimeout(ctx, describeTimeout)
	defer cancel()
	rs, err := kadm.NewClient(client).DescribeTopicConfigs(ctx, topic)
	rules := defaultRules
	if err != nil || len(rs) != 1 || rs[0].Err != nil {
		rules.denied = errors.Is(err, kerr.TopicAuthorizationFailed)
		return rules
	}
	rules.known = true
	settings := map[string]string{}
	for _, c := range rs[0].Configs {
		settings[c.Key] = c.MaybeValue()
	}
	rules.settings = settings
	read := func(name string, into *int64) {
		if n, err := strconv.ParseInt(settings[name], 10, 64); err == nil {
			*into = n
		}
	}
	read("message.timestamp.difference.max.ms", &rules.maxAhead) // before Kafka 3.6, one limit for both directions
	read("message.timestamp.difference.max.ms", &rules.maxBehind)
	read("message.timestamp.after.max.ms", &rules.maxAhead)
	read("message.timestamp.before.max.ms", &rules.maxBehind)
	read("max.message.bytes", &rules.maxBytes)
	rules.compacted = strings.Contains(settings["cleanup.policy"], "compact")
	read("retention.ms", &rules.retention)
	if rules.retention < 0 || !strings.Contains(settings["cleanup.policy"], "delete") {
		rules.retention = math.MaxInt64
	}
	if settings["message.timestamp.type"] == "LogAppendTime" {
		rules.retention = math.MaxInt64
		rules.maxAhead, rules.maxBehind = math.MaxInt64, math.MaxInt64
	}
	return rules
}

// rulesLifetime is for how long the rules of topics are cached.
const rulesLifetime = 5 * time.Minute

// expireRules drops the cached rules if they are old. It is called between batches, so that each batch has one set.
func (s *Sink) expireRules(now time.Time) {
	if now.Sub(s.rulesSince) > rulesLifetime {
		clear(s.rules)
		s.rulesSince = now
	}
}

// rulesOf returns the rules of a topic. They are cached until the next failure, or for rulesLifetime.
func (s *Sink) rulesOf(ctx context.Context, topic string) topicRules {
	rules, ok := s.rules[topic]
	if !ok {
		rules = describeTopic(ctx, s.client, topic)
		s.rules[topic] = rules
	}
	return rules
}

// clamp returns the nearest timestamp that the topic accepts at the time now, and then keeps for a quarter of its
// retention. The margins allow for the time in transit, and for a broker's clock that differs from ours. The result is
// never before 1970, because Kafka Streams and Kafka Connect fail on such records.
func (r topicRules) clamp(timestamp, now int64) int64 {
	if timestamp > now {
		return now + min(timestamp-now, r.maxAhead-r.maxAhead/10)
	}
	maxAge := min(r.retention-r.retention/4, r.maxBehind/2)
	return max(timestamp, now-maxAge, 0)
}
