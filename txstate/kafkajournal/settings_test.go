package kafkajournal

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tridentd/tridentd/batch"
)

// policy returns the error and the message with which a service refuses a setting of a new topic, or nil.
type policy func(key, value string) (*kerr.Error, string)

func confluentCloud(key, value string) (*kerr.Error, string) {
	n, _ := strconv.Atoi(value)
	if least := map[string]int{"segment.bytes": 52428800, "segment.ms": 600000}[key]; least > 0 && n < least {
		return kerr.PolicyViolation,
			fmt.Sprintf("Config property '%s' with value '%s' is lower than the minimum allowed value of %d.", key, value, least)
	}
	if key == uncleanElection {
		return kerr.PolicyViolation, "Config property '" + key + "' cannot be set."
	}
	return nil, ""
}

// mskServerless names no setting, which is the harder case.
func mskServerless(key, _ string) (*kerr.Error, string) {
	if slices.Contains([]string{"cleanup.policy", "compression.type", "max.message.bytes", "retention.bytes", "retention.ms"}, key) {
		return nil, ""
	}
	return kerr.InvalidConfig, ""
}

func (c *cluster) enforce(p policy) {
	c.ControlKey(kmsg.CreateTopics.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		asked := req.(*kmsg.CreateTopicsRequest).Topics[0]
		for _, setting := range asked.Configs {
			if err, message := p(setting.Name, *setting.Value); err != nil {
				resp := req.ResponseKind().(*kmsg.CreateTopicsResponse)
				resp.Topics = []kmsg.CreateTopicsResponseTopic{{Topic: asked.Topic, ErrorCode: err.Code, ErrorMessage: &message}}
				return resp, nil, true
			}
		}
		return nil, nil, false
	})
}

func (c *cluster) setting(topic, key string) string {
	described, err := c.adm.DescribeTopicConfigs(c.t.Context(), topic)
	must(c.t, err)
	for _, setting := range described[0].Configs {
		if setting.Key == key {
			return setting.MaybeValue()
		}
	}
	return ""
}

func TestTopicsAreCreatedOnManagedServices(t *testing.T) {
	t.Parallel()
	for name, p := range map[string]policy{"Confluent Cloud": confluentCloud, "MSK Serverless": mskServerless} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t)
			c.enforce(p)
			f := newSite(t, c.ListenAddrs(), time.Minute).process()
			for l, retention := range map[*layout]string{f.ledger: "-1", f.slots: "-1", f.exchange: "300000"} {
				must(t, f.topic(l, 0).create(t.Context(), true))
				_, err := f.topic(l, 0).ensure(t.Context())
				must(t, err)
				if ms, bytes := c.setting(l.name, "retention.ms"), c.setting(l.name, "retention.bytes"); ms != retention || bytes != "-1" {
					t.Errorf("%s retains %s ms and %s bytes", l.name, ms, bytes)
				}
				if allowed, _ := p("segment.bytes", segmentBytes); allowed == nil && c.setting(l.name, "segment.bytes") != segmentBytes {
					t.Errorf("%s lacks a setting that the service allows", l.name)
				}
			}
		})
	}
}

func TestNoJournalWithoutItsRequiredSettings(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.enforce(func(key, _ string) (*kerr.Error, string) {
		if key == "retention.ms" {
			return kerr.PolicyViolation, "retention.ms may be 7 days at most"
		}
		return nil, ""
	})
	_, err := c.process().Acquire(t.Context(), false)
	fails(t, err, batch.Permanent, batch.CodeConfiguration, "7 days at most")

	// A topic that was created without the setting has the brokers' default.
	c = newCluster(t)
	configs := map[string]*string{"retention.ms": new("-1"), uncleanElection: new("true")}
	_, err = c.adm.CreateTopic(t.Context(), 1, 1, configs, Name("p"))
	must(t, err)
	_, err = c.process().Acquire(t.Context(), false)
	fails(t, err, batch.Permanent, batch.CodeConfiguration, uncleanElection+" is true")
}

// appendRetrying retries a write as a run does, and returns how often it failed.
func appendRetrying(t *testing.T, j *journal, from int, record string) (failures int, err error) {
	for ; failures < 20; failures++ {
		if err = j.Fence(t.Context()); err == nil {
			err = j.Append(t.Context(), at(int64(from)), at(int64(from+1)), []byte(record))
		}
		if err == nil || permanent(err) {
			break
		}
	}
	return failures, err
}

// followsALoweredLimit takes a leader whose journal ends at 2.
func followsALoweredLimit(t *testing.T, j *journal) {
	limit := func(bytes string) {
		_, err := kadm.NewClient(j.topic.client).AlterTopicConfigs(t.Context(),
			[]kadm.AlterConfig{{Name: "max.message.bytes", Value: &bytes}}, j.topic.name)
		must(t, err)
	}
	// A broker applies the setting a moment later, so the writes continue until one has failed.
	large, end, want := strings.Repeat("c", 20_000), 2, "a b"
	write := func() (failures int, err error) {
		for failures == 0 && err == nil && end < 200 {
			if failures, err = appendRetrying(t, j, end, large); err == nil {
				end, want = end+1, want+" "+large
			}
		}
		return failures, err
	}
	limit("5000")
	if failures, err := write(); err != nil || failures == 0 {
		t.Fatalf("%d failures: %v", failures, err)
	}
	holds(t, j, int64(end), want)
	limit("1000")
	_, err := write()
	fails(t, err, batch.Permanent, batch.CodeConfiguration, "max.message.bytes")
}

func TestJournalFollowsALoweredLimit(t *testing.T) {
	t.Parallel()
	j, _ := newCluster(t).leader()
	followsALoweredLimit(t, j)
}

func TestJournalFindsALimitThatTheTopicDoesNotReport(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	j, _ := c.leader()
	var limit atomic.Int64
	c.ControlKey(kmsg.Produce.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		topics := req.(*kmsg.ProduceRequest).Topics
		if len(topics) == 0 { // the client has given up on the records while the request waited
			return nil, nil, false
		}
		asked := topics[0]
		if int64(len(asked.Partitions[0].Records)) <= limit.Load() {
			return nil, nil, false
		}
		resp := req.ResponseKind().(*kmsg.ProduceResponse)
		resp.Topics = []kmsg.ProduceResponseTopic{{
			Topic: asked.Topic, TopicID: asked.TopicID,
			Partitions: []kmsg.ProduceResponseTopicPartition{{ErrorCode: kerr.MessageTooLarge.Code}},
		}}
		return resp, nil, true
	})
	limit.Store(200_000)
	large := strings.Repeat("c", 300_000)
	_, err := appendRetrying(t, j, 2, large)
	must(t, err)
	holds(t, j, 3, "a b "+large)
	limit.Store(2000)
	_, err = appendRetrying(t, j, 3, large)
	fails(t, err, batch.Permanent, batch.CodeConfiguration, "too large")
}
