package kafkasink

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/client/durability"
	"github.com/tridentd/tridentd/internal/client/kafkaconn"
)

// checkTimeout limits the total duration of Check.
const checkTimeout = 8 * time.Second

// Check verifies that a sink's topic exists and is compatible with the settings, and reads the progress. It changes
// nothing.
func Check(ctx context.Context, cfg Config) []doctor.Finding {
	topic, progress := "kafka topic "+cfg.Topic, "kafka sink "+cfg.Sink
	cfg.Timeout = checkTimeout
	s, err := New(cfg)
	if err != nil {
		return []doctor.Finding{doctor.Of(progress, err)}
	}
	defer s.Close(ctx) //nolint:errcheck // nothing was written
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	client, err := kafkaconn.NewClient(cfg.Pipeline, append(slices.Clone(cfg.Client), kgo.MaxVersions(versions()))...)
	if err != nil {
		return []doctor.Finding{doctor.Of(progress, configError("kafka", "correct the client's options", "%w", err))}
	}
	defer client.Close()
	adm := kadm.NewClient(client)
	var all []doctor.Finding
	found, err := adm.ListTopics(ctx, cfg.Topic)
	if err == nil {
		err = found[cfg.Topic].Err
	}
	if err != nil {
		return append(all, doctor.Of(topic, phrase.FromContext(ctx).Error(s.failure("metadata", err))))
	}
	rules := describeTopic(ctx, client, cfg.Topic)
	partitions := found[cfg.Topic].Partitions
	all = append(all, s.checkTopic(rules, topic, len(partitions))...)
	all = append(all, durability.Check(topic, rules.settings, partitions.NumReplicas())...)
	if cfg.Plain {
		return append(all, doctor.Finding{Subject: progress, Text: "sends without transactions: at least once"})
	}
	if f := s.checkTransactions(ctx, adm, client, progress); f != nil {
		return append(all, *f)
	}
	p, err := s.fetch(ctx, client, false)
	if err != nil {
		return append(all, doctor.Of(progress, phrase.FromContext(ctx).Error(s.failure("reading the progress", err))))
	}
	return append(all, doctor.Finding{Subject: progress, Text: p.Text()})
}

// number returns the integer value of a configuration setting. ok is false if it is missing or not an integer.
func number(rs kadm.ResourceConfigs, name string) (n int64, ok bool) {
	for _, r := range rs {
		for _, c := range r.Configs {
			if c.Key == name {
				n, err := strconv.ParseInt(c.MaybeValue(), 10, 64)
				return n, err == nil
			}
		}
	}
	return 0, false
}

// checkTopic reports the records that the topic would refuse.
func (s *Sink) checkTopic(rules topicRules, subject string, partitions int) []doctor.Finding {
	all := []doctor.Finding{{Subject: subject, Text: fmt.Sprintf("%d partitions, to be written to", partitions)}}
	add := func(level doctor.Level, code batch.Code, text, remedy string) {
		all = append(all, doctor.Finding{Level: level, Subject: subject, Code: code, Text: text, Remedy: remedy})
	}
	if most := int64(s.cfg.MaxRecordBytes); rules.maxBytes < most {
		add(doctor.Warn, batch.CodeBatchTooLarge,
			fmt.Sprintf("accepts records of up to %s, the sink's max_record_bytes is %s", doctor.Bytes(rules.maxBytes), doctor.Bytes(most)),
			"raise the topic's max.message.bytes, or lower max_record_bytes")
	}
	if rules.compacted && s.cfg.Keyless && !s.cfg.Routed {
		add(doctor.Error, batch.CodeBadRecord, "is compacted, and the sink's records have no key",
			"set the sink's key, or set the topic's cleanup.policy to delete")
	}
	if s.cfg.ExactTimestamps && rules.maxBehind < int64(math.MaxInt64/time.Millisecond) {
		add(doctor.Warn, batch.CodeBadRecord,
			fmt.Sprintf("refuses timestamps that are more than %s old, so a backlog can stop the pipeline",
				time.Duration(rules.maxBehind)*time.Millisecond),
			"raise the topic's message.timestamp.before.max.ms, or set its message.timestamp.type to LogAppendTime")
	}
	return all
}

// checkTransactions checks the brokers' timeout limit. It tests access to the transactional ID by ending a transaction
// that was never begun.
func (s *Sink) checkTransactions(ctx context.Context, adm *kadm.Client, client *kgo.Client, subject string) *doctor.Finding {
	if brokers, err := adm.ListBrokers(ctx); err == nil {
		rs, err := adm.DescribeBrokerConfigs(ctx, brokers.NodeIDs()...)
		if ms, ok := number(rs, maxTransaction); err == nil && ok && s.cfg.TransactionTimeout > time.Duration(ms)*time.Millisecond {
			return &doctor.Finding{
				Level: doctor.Error, Subject: subject, Code: batch.CodeConfiguration,
				Text:   fmt.Sprintf("its transaction_timeout of %s is above the brokers' %s of %s", s.cfg.TransactionTimeout, maxTransaction, time.Duration(ms)*time.Millisecond),
				Remedy: "lower transaction_timeout, or raise the brokers' limit",
			}
		}
	}
	end := kmsg.NewPtrEndTxnRequest()
	end.TransactionalID = TransactionalID(s.cfg.Pipeline, s.cfg.Sink)
	end.ProducerID, end.ProducerEpoch = -1, -1
	resp, err := end.RequestWith(ctx, client)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if errors.Is(err, kerr.TransactionalIDAuthorizationFailed) {
		f := doctor.Of(subject, phrase.FromContext(ctx).Error(s.failure("permission to use transactions", err)))
		return &f
	}
	return nil
}
