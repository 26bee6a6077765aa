package kafkajournal

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
)

func misconfigured(remedy, format string, args ...any) error {
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "kafka", fmt.Errorf(format, args...), remedy)
}

func (t *topic) subject() string { return t.role + " in kafka topic " + t.name }

func (t *topic) errorf(kind batch.Kind, code batch.Code, remedy, format string, args ...any) error {
	e := batch.NewError(kind, code, t.subject(), fmt.Errorf(format, args...), remedy)
	e.Pipeline = t.pipeline
	return e
}

// stop returns a permanent error whose remedy is a phrase.
func (t *topic) stop(code batch.Code, remedy phrase.Phrase, format string, args ...any) error {
	e := phrase.NewError(batch.Permanent, code, t.subject(), fmt.Errorf(format, args...), remedy)
	e.Pipeline = t.pipeline
	return e
}

// repairRemedy returns the remedy for a topic that cannot be used as it is.
func (t *topic) repairRemedy() phrase.Phrase {
	if t.repair == nil {
		return phrase.Plain("delete the topic, and let the pipeline create it")
	}
	return t.repair
}

func (t *topic) unavailable(format string, args ...any) error {
	return t.errorf(batch.Transient, batch.CodeUnavailable, "", format, args...)
}

func (t *topic) corrupt(format string, args ...any) error {
	return t.stop(batch.CodeStoreDamaged, t.repairRemedy(), format, args...)
}

func (t *topic) lost() error {
	return t.stop(batch.CodeLockLost,
		phrase.Of("start it again, with %s to wait for the lock; raise lease if pauses cause failovers", cmdline.Standby),
		"this process no longer holds the lock")
}

// failure classifies the error of a request. A refusal of access is permanent only until this process has held the
// lock, because after that it may only mean that credentials or ACLs are being replaced.
func (t *topic) failure(op string, err error) error {
	if _, named := errors.AsType[*batch.Error](err); named || err == nil {
		return err
	}
	kind := batch.Transient
	code := batch.CodeUnavailable
	remedy := ""
	denied := func(grant string) {
		kind = batch.Permanent
		code = batch.CodeUnauthorized
		remedy = grant
	}
	switch ke, _ := errors.AsType[*kerr.Error](err); ke {
	case kerr.TopicAuthorizationFailed:
		denied("grant the user Create, Read, Write, Delete and DescribeConfigs on topic " + t.name)
	case kerr.GroupAuthorizationFailed:
		denied("grant the user Read on group " + Name(t.pipeline))
	case kerr.TransactionalIDAuthorizationFailed:
		denied("grant the user Write on transactional id " + t.transactionalID())
	case kerr.InvalidSessionTimeout:
		kind, code = batch.Permanent, batch.CodeConfiguration
		remedy = "set lease between the brokers' group.min.session.timeout.ms (6s by default) and " +
			"group.max.session.timeout.ms"
	case kerr.InvalidTransactionTimeout:
		kind, code = batch.Permanent, batch.CodeConfiguration
		remedy = fmt.Sprintf("raise the brokers' transaction.max.timeout.ms to %d", transactionTimeout.Milliseconds())
	case kerr.InvalidTopicException, kerr.PolicyViolation, kerr.InvalidConfig, kerr.InvalidRequest, kerr.InvalidRecord,
		kerr.UnsupportedVersion:
		kind, code = batch.Permanent, batch.CodeConfiguration
		remedy = "use Kafka 2.8 or later, and create the topic as docs/reference/no-disk.md describes"
	case nil, kerr.SaslAuthenticationFailed, kerr.UnsupportedSaslMechanism, kerr.IllegalSaslState:
		e := t.cluster.Unreachable(err)
		kind = e.Kind
		code = e.Code
		remedy = e.Remedy
		err = e.Err
	}
	if code == batch.CodeUnauthorized && t.led.Load() {
		kind = batch.Transient
	}
	return t.errorf(kind, code, remedy, "%s: %w", op, err)
}

// fenced reports whether a write failed because the transactional ID has a newer producer epoch.
func fenced(err error) bool {
	return errors.Is(err, kerr.ProducerFenced) || errors.Is(err, kerr.InvalidProducerEpoch)
}

func permanent(err error) bool { return err != nil && batch.KindOf(err) == batch.Permanent }
