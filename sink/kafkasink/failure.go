package kafkasink

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
)

// orAbandon returns a remedy with two alternatives, first and change. The second alters the batch's output. A batch is
// recorded before it is sent, so the remedy says to discard the recorded batch in that case.
func orAbandon(first, change string) phrase.Phrase {
	return phrase.Of("%s, or discard the recorded batch %s and %s", first, cmdline.Abandon.By(), change)
}

var keyRemedy = orAbandon("set the topic's cleanup.policy to delete", "give every record a key")

// diagnosis is the classification of an error.
type diagnosis struct {
	kind   batch.Kind
	code   batch.Code
	text   string
	remedy phrase.Phrase
}

func transient(code batch.Code, text, remedy string) diagnosis {
	return diagnosis{batch.Transient, code, text, phrase.Plain(remedy)}
}

func permanent(code batch.Code, text, remedy string) diagnosis {
	return diagnosis{batch.Permanent, code, text, phrase.Plain(remedy)}
}

// refused is the diagnosis of a record that the topic does not take.
func refused(code batch.Code, text string, remedy phrase.Phrase) diagnosis {
	return diagnosis{batch.Permanent, code, text, remedy}
}

// denied returns the diagnosis for a failed authentication or a missing permission. That is a permanent mistake in the
// settings, unless the same access has worked earlier in this run. Then it is transient, because credentials or ACLs
// are probably being replaced.
func denied(worked bool, text, remedy string) diagnosis {
	if worked {
		return transient(batch.CodeUnauthorized, text, remedy)
	}
	return permanent(batch.CodeUnauthorized, text, remedy)
}

// failure classifies the error of a step.
func (s *Sink) failure(op string, err error) *batch.Error {
	return s.topicFailure(op, s.cfg.Topic, err)
}

// topicFailure is failure for a step that concerns the given topic.
func (s *Sink) topicFailure(op, topic string, err error) *batch.Error {
	if e, ok := errors.AsType[*batch.Error](err); ok {
		return e
	}
	var d diagnosis
	if ke, ok := errors.AsType[*kerr.Error](err); ok {
		d = s.diagnoseBroker(ke, topic)
	} else {
		d = s.diagnoseClient(err)
	}
	if d.text != "" {
		err = fmt.Errorf("%s: %w", d.text, err)
	}
	return phrase.NewError(d.kind, d.code, op, fmt.Errorf("%s: %w", op, err), d.remedy)
}

// tooOld is the diagnosis of brokers that lack a request that the sink needs.
var tooOld = diagnosis{
	kind: batch.Permanent, code: batch.CodeConfiguration,
	remedy: phrase.Of("use Kafka 0.11 or newer; if the cluster has no transactions, %s",
		phrase.Set(phrase.Option("transactions", "off").InGo("kafka.Target.NoTransactions"))),
}

// isTooOld reports whether a broker lacks a request. franz-go does not export this error.
func isTooOld(err error) bool {
	return err != nil && strings.Contains(err.Error(), "broker is too old")
}

// diagnoseClient classifies an error that no broker has sent.
func (s *Sink) diagnoseClient(err error) diagnosis {
	const reach = "check that the brokers run and can be reached from here"
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	op, _ := errors.AsType[*net.OpError](err)
	switch {
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, kgo.ErrRecordTimeout):
		return transient(batch.CodeTimeout, "no answer in time", reach)
	case untrusted:
		return denied(s.connected.Load(), "the broker's certificate is not trusted", "check tls.ca_file and tls.server_name")
	case op != nil && op.Op == "remote error": // a TLS alert
		return denied(s.connected.Load(), "the broker refuses the TLS handshake", "check tls.cert_file and tls.key_file")
	case errors.Is(err, io.EOF):
		return transient(batch.CodeUnavailable, "the connection was closed",
			"check that the brokers' listener is meant for this way of connecting (TLS or not, SASL or not), "+
				"and the user and the password")
	case isTooOld(err):
		return tooOld
	}
	return transient(batch.CodeUnavailable, "", reach)
}

// diagnoseBroker classifies a broker's error by the protocol's table of retriable errors. That table is about sending
// the same request again. A sink retries with a new producer and transaction, which also cures the errors that concern
// only the old ones.
func (s *Sink) diagnoseBroker(ke *kerr.Error, topic string) diagnosis {
	id, group := TransactionalID(s.cfg.Pipeline, s.cfg.Sink), Group(s.cfg.Pipeline, s.cfg.Sink)
	sent := s.sent.Load()
	switch ke {
	case kerr.MessageTooLarge, kerr.RecordListTooLarge:
		return refused(batch.CodeBatchTooLarge, "the record is larger than the topic takes",
			orAbandon("raise the topic's max.message.bytes and the sink's max_record_bytes", "shorten the record"))
	case kerr.InvalidTimestamp:
		return refused(batch.CodeBadRecord, "the topic refuses the timestamp",
			orAbandon("raise the topic's message.timestamp.before.max.ms or message.timestamp.after.max.ms",
				"set the sink's timestamp"))
	case kerr.InvalidRecord:
		return refused(batch.CodeBadRecord, "the topic refuses the record",
			phrase.Of("see the broker's log; if the topic is compacted, %s", keyRemedy))
	case kerr.UnknownTopicOrPartition: // retriable, but the client has already retried it
		return permanent(batch.CodeTopicMissing, "the topic doesn't exist",
			"create the topic, or correct its name; a sink creates none")
	case kerr.InvalidTopicException:
		return permanent(batch.CodeConfiguration, "the brokers don't accept the topic's name", "name another topic")
	case kerr.UnsupportedCompressionType:
		return permanent(batch.CodeConfiguration, "", "choose another compression")
	case kerr.UnsupportedVersion, kerr.UnsupportedForMessageFormat:
		return tooOld
	case kerr.OffsetMetadataTooLarge:
		return permanent(batch.CodeConfiguration, "the brokers' offset.metadata.max.bytes is too low",
			"raise it to 512 at least")
	case kerr.GroupIDNotFound, kerr.InconsistentGroupProtocol, kerr.UnknownMemberID, kerr.IllegalGeneration,
		kerr.InvalidGroupID:
		return permanent(batch.CodeGroupForeign, "the sink's progress group is in use by consumers, or is not a consumer group",
			"stop the consumers that use group "+group)

	case kerr.TopicAuthorizationFailed:
		return denied(sent, "this user may not write to the topic, or commit the sink's progress for it",
			"grant the user Write, Read and Describe on the topic "+topic)
	case kerr.GroupAuthorizationFailed:
		return denied(sent, "this user may not commit the sink's progress", "grant the user Read on group "+group)
	case kerr.TransactionalIDAuthorizationFailed:
		return denied(sent, "this user may not use the sink's transactional id",
			"grant the user Write and Describe on transactional id "+id)
	case kerr.ClusterAuthorizationFailed:
		return denied(sent, "this user may not write idempotently", "grant the user IdempotentWrite on the cluster")
	case kerr.SaslAuthenticationFailed, kerr.UnsupportedSaslMechanism, kerr.IllegalSaslState:
		return denied(s.connected.Load(), "the brokers refuse these credentials", "check the user and the password or token")

	case kerr.ProducerFenced, kerr.InvalidProducerEpoch, kerr.FencedMemberEpoch:
		return transient(batch.CodeUnavailable,
			"the brokers have aborted the transaction, or another process uses the transactional id "+id,
			"if it recurs, make sure that one process runs the pipeline; a batch that has exceeded the transaction_timeout "+
				"gets twice the time in each retry, up to the brokers' "+maxTransaction)
	case kerr.InvalidProducerIDMapping, kerr.UnknownProducerID, kerr.InvalidTxnState, kerr.OutOfOrderSequenceNumber,
		kerr.DuplicateSequenceNumber, kerr.TransactionAbortable, kerr.OperationNotAttempted, kerr.RebootstrapRequired:
		return transient(batch.CodeUnavailable, "the brokers no longer know the transaction", "")
	case kerr.CoordinatorNotAvailable, kerr.CoordinatorLoadInProgress, kerr.NotCoordinator, kerr.ConcurrentTransactions,
		kerr.UnstableOffsetCommit, kerr.TransactionCoordinatorFenced:
		return transient(batch.CodeUnavailable, "the brokers are still settling a transaction, or have no coordinator for it",
			"if this persists, check the brokers that hold __transaction_state and __consumer_offsets")
	}
	if ke.Retriable {
		return transient(batch.CodeUnavailable, "", "")
	}
	return permanent(batch.CodeConfiguration, "", "look up the cause in the broker's log, fix it and start again")
}
