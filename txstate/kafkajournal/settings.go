package kafkajournal

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/tridentd/tridentd/batch"
)

const (
	uncleanElection = "unclean.leader.election.enable"
	// segmentBytes is 64 MiB. Trimming frees only whole segments, and Confluent Cloud refuses less than 50 MiB.
	segmentBytes = "67108864"
)

// required are the topic settings without which Kafka may drop records.
var required = map[string]string{
	"cleanup.policy": "delete", "retention.ms": "-1", "retention.bytes": "-1", uncleanElection: "false",
}

// ensure creates the topic unless it exists, and returns its settings.
func (t *topic) ensure(ctx context.Context) (settings, error) {
	p, err := t.locate(ctx)
	if err == nil && !p.exists {
		err = t.create(ctx, false)
	}
	if err == nil && !p.exists {
		err = t.retry(ctx, "waiting for the new topic", func(ctx context.Context) (err error) {
			if p, err = t.locate(ctx); err == nil && !p.exists {
				return kerr.UnknownTopicOrPartition
			}
			return err
		})
	}
	if err != nil {
		return settings{}, err
	}
	return t.settings(ctx)
}

// create creates the topic with the brokers' default replication factor. A dry run only checks that it could.
//
// Managed services forbid some settings or limit their values. A refused request is therefore repeated with one
// optional setting less, until none is left.
func (t *topic) create(ctx context.Context, dryRun bool) error {
	configs := map[string]*string{}
	for _, settings := range []map[string]string{t.initial, t.required} {
		for key, value := range settings {
			configs[key] = &value
		}
	}
	create := kadm.NewClient(t.client).CreateTopics
	if dryRun {
		create = kadm.NewClient(t.client).ValidateCreateTopics
	}
	return t.retry(ctx, "creating the topic", func(ctx context.Context) error {
		for {
			created, err := create(ctx, t.partitions, -1, configs, t.name)
			answer := created[t.name]
			if err != nil || answer.Err == nil || errors.Is(answer.Err, kerr.TopicAlreadyExists) {
				return err
			}
			key, ok := t.nextToOmit(configs, answer.ErrMessage)
			if !ok || !refusesSettings(answer.Err) {
				return fmt.Errorf("%w %s", answer.Err, answer.ErrMessage)
			}
			t.log.Info("the brokers refuse the settings of a new topic; retrying without one of them",
				"topic", t.name, "setting", key, "answer", answer.ErrMessage)
			delete(configs, key)
		}
	})
}

func refusesSettings(err error) bool {
	return errors.Is(err, kerr.PolicyViolation) || errors.Is(err, kerr.InvalidConfig) || errors.Is(err, kerr.InvalidRequest)
}

// nextToOmit chooses the optional setting that the brokers' message names, or else the least important one.
func (l *layout) nextToOmit(configs map[string]*string, message string) (key string, ok bool) {
	var optional []string
	for _, key := range []string{"segment.ms", "segment.bytes", uncleanElection, "retention.bytes", "retention.ms"} {
		// Unclean elections are off by default, and settings refuses a topic that has them.
		if _, required := l.required[key]; configs[key] != nil && (!required || key == uncleanElection) {
			optional = append(optional, key)
		}
	}
	if len(optional) == 0 {
		return "", false
	}
	named := slices.IndexFunc(optional, func(key string) bool { return strings.Contains(message, key) })
	return optional[max(named, 0)], true
}

// noteTooLarge makes the next call of settings return a lower limit if err refuses a record batch for its size.
// batchBytes is the limit under which the batch was sent.
func (l *layout) noteTooLarge(err error, batchBytes int) {
	if errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge) {
		l.tooLarge.Store(int64(batchBytes))
	}
}

type settings struct{ batchBytes, minInSync int }

// settings reads the topic's settings, and refuses those that are unsafe.
func (t *topic) settings(ctx context.Context) (settings, error) {
	values := map[string]string{}
	err := t.retry(ctx, "reading the topic's settings", func(ctx context.Context) error {
		described, err := kadm.NewClient(t.client).DescribeTopicConfigs(ctx, t.name)
		for _, d := range described {
			err = errors.Join(err, d.Err)
			for _, c := range d.Configs {
				values[c.Key] = c.MaybeValue()
			}
		}
		return err
	})
	if err != nil {
		return settings{}, err
	}
	for _, key := range slices.Sorted(maps.Keys(t.required)) {
		if value, ok := values[key]; ok && value != t.required[key] {
			return settings{}, t.errorf(batch.Permanent, batch.CodeConfiguration,
				fmt.Sprintf("set the topic's %s to %s", key, t.required[key]),
				"%s is %s, so Kafka may drop records that are needed", key, value)
		}
	}
	s := settings{batchBytes: maxBatchBytes, minInSync: 1}
	if n, err := strconv.Atoi(values["min.insync.replicas"]); err == nil {
		s.minInSync = n
	}
	if n, err := strconv.Atoi(values["max.message.bytes"]); err == nil {
		s.batchBytes = min(n, maxBatchBytes)
	}
	if s.batchBytes < minBatchBytes {
		return s, t.errorf(batch.Permanent, batch.CodeConfiguration,
			fmt.Sprintf("raise it to at least %d", minBatchBytes), "the topic's max.message.bytes is %d", s.batchBytes)
	}
	// A proxy or a service can have a lower limit than the topic reports.
	switch refused := int(t.tooLarge.Load()); {
	case refused == minBatchBytes:
		t.tooLarge.Store(0) // the limit may have been raised before the next attempt
		return s, t.errorf(batch.Permanent, batch.CodeConfiguration,
			"raise the topic's max.message.bytes, and the limit of any proxy in front of the brokers",
			"the brokers refuse record batches of %d bytes as too large", minBatchBytes)
	case refused > 0 && s.batchBytes >= refused:
		s.batchBytes = max(refused/2, minBatchBytes)
	}
	return s, nil
}
