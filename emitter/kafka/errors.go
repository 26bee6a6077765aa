package kafka

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
)

// refused lists the errors by which a broker denies access.
var refused = []*kerr.Error{
	kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed, kerr.ClusterAuthorizationFailed,
	kerr.SaslAuthenticationFailed, kerr.UnsupportedSaslMechanism, kerr.IllegalSaslState,
}

func isRefused(err error) bool {
	return slices.ContainsFunc(refused, func(k *kerr.Error) bool { return errors.Is(err, k) })
}

// retriedAnyway lists the errors that the protocol does not call retriable, and that a source retries all the same. An
// offset out of range is examined separately. Kafka's own consumer also retries the others.
var retriedAnyway = []*kerr.Error{kerr.OffsetOutOfRange, kerr.UnknownServerError, kerr.RebootstrapRequired}

// unretriable returns a permanent error if err is a Kafka error that the protocol defines as not retriable, and
// otherwise nil. Access errors are retried once the source is open, because credentials and ACLs can be restored.
func unretriable(op string, err error) *batch.Error {
	ke, ok := errors.AsType[*kerr.Error](err)
	if !ok || ke.Retriable || isRefused(ke) || slices.Contains(retriedAnyway, ke) {
		return nil
	}
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, op, err,
		"look up the cause in the broker's log, fix it and start again")
}

// transient wraps a failed request in a *batch.Error that is retried automatically.
func transient(op string, err error) *batch.Error {
	if e, ok := errors.AsType[*batch.Error](err); ok {
		return e
	}
	switch {
	case isRefused(err):
		return batch.NewError(batch.Transient, batch.CodeUnauthorized, op, err, "grant this user permission to read and describe the topic")
	case errors.Is(err, context.DeadlineExceeded):
		return batch.NewError(batch.Transient, batch.CodeTimeout, op, err, "")
	default:
		return batch.NewError(batch.Transient, batch.CodeUnavailable, op, err, "")
	}
}

// unreachable is Open's error when it gets no metadata from the cluster. Retrying does not fix wrong credentials.
func (e *Emitter) unreachable(err error) *batch.Error {
	brokers := strings.Join(e.cfg.Brokers, ", ")
	if isRefused(err) {
		return batch.NewError(batch.Permanent, batch.CodeUnauthorized, "open", fmt.Errorf("brokers %s: %w", brokers, err),
			"correct the user and the password or token, or grant the user Read and Describe on the topics")
	}
	if k, ok := loginError(err); ok {
		return batch.NewError(k.Kind, k.Code, "open", fmt.Errorf("brokers %s: %w", brokers, k.Err), k.Remedy)
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return batch.NewError(batch.Permanent, batch.CodeUnauthorized, "open", fmt.Errorf("brokers %s: %w", brokers, err),
			"check tls.ca_file and tls.server_name")
	}
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "remote error" { // a TLS alert
		return batch.NewError(batch.Permanent, batch.CodeUnauthorized, "open", fmt.Errorf("brokers %s: %w", brokers, err),
			"check tls.cert_file and tls.key_file")
	}
	code := batch.CodeUnavailable
	if errors.Is(err, context.DeadlineExceeded) {
		code = batch.CodeTimeout
	}
	advice := "check that the brokers run and can be reached from here"
	if errors.Is(err, io.EOF) {
		advice = "check that the TLS and SASL settings match the brokers' listener, and check the user and the password"
	}
	return batch.NewError(batch.Transient, code, "open", fmt.Errorf("brokers %s: %w", brokers, err), advice)
}

func outOfRange(p batch.Partition, next, start, end int64) *batch.Error {
	return phrase.NewError(batch.Permanent, batch.CodeOutOfRange, "read",
		fmt.Errorf("topic %s partition %d: wanted %d, available [%d,%d), %d lost", p.Topic, p.Number, next, start, end, start-next),
		remedy.SkipLost).At(p, next)
}

// truncation describes a log that has lost or replaced records below a position.
type truncation struct {
	next            int64 // the position
	start, end      int64 // of the log as it is now
	epoch, nowEpoch int32 // of the last record read, and of the leader
	cut             int64 // the highest offset at which the log may have been truncated
	exact           bool  // the log is unchanged below cut
}

// report returns the error for partition p. Its remedy resumes at the truncation point, so that the records written
// since then are read.
func (t truncation) report(p batch.Partition) *batch.Error {
	var now []string
	if t.end < t.next {
		now = append(now, fmt.Sprintf("now ends at %d", t.end))
	}
	if t.exact {
		now = append(now, fmt.Sprintf("only offsets below %d are still the same", t.cut))
	} else {
		now = append(now, fmt.Sprintf("the truncation point is at offset %d or earlier", t.cut))
	}
	truncated := &remedy.Truncation{
		Err: fmt.Errorf("the log of topic %s partition %d was truncated: had %d (leader epoch %s), %s (leader epoch %s)",
			p.Topic, p.Number, t.next, epochText(t.epoch), strings.Join(now, ", "), epochText(t.nowEpoch)),
		Offset: max(t.cut, t.start),
		Exact:  t.exact || t.cut <= t.start,
	}
	return truncated.At(p, t.next)
}

func epochText(e int32) string {
	if e == batch.NoEpoch {
		return "unknown"
	}
	return fmt.Sprint(e)
}

func topicChanged(p batch.Partition, next int64, had, has string) *batch.Error {
	return phrase.NewError(batch.Permanent, batch.CodeTopicChanged, "read",
		fmt.Errorf("topic %s was deleted and recreated, or is in another cluster: its id was %s, now it is %s; position %d of partition %d belongs to the old one", p.Topic, had, has, next, p.Number),
		phrase.Of("%s; to drop the results, %s", remedy.OtherTopic(p), remedy.StartOver)).At(p, next)
}

func (e *Emitter) topicMissing(topic, near string) *batch.Error {
	text := fmt.Errorf("topic %q does not exist at %s", topic, strings.Join(e.cfg.Brokers, ", "))
	if near != "" {
		text = fmt.Errorf("%w: did you mean %s?", text, near)
	}
	return batch.NewError(batch.Permanent, batch.CodeTopicMissing, "open", text,
		"create the topic, correct its name, or remove it from the source's topics; topics are never created by reading them").
		At(batch.Partition{Source: e.id, Topic: topic}, batch.NoOffset)
}

func topicGone(p batch.Partition, next int64) *batch.Error {
	return phrase.NewError(batch.Permanent, batch.CodeTopicMissing, "read", fmt.Errorf("topic %s was deleted", p.Topic),
		phrase.Of("remove it from the source's topics, or create it again and %s", remedy.RereadTopic(p).Run())).At(p, next)
}

func unreplayable(r batch.Range, at int64, format string, args ...any) *batch.Error {
	return phrase.NewError(batch.Permanent, batch.CodeUnreplayable, "read",
		fmt.Errorf("topic %s partition %d [%d,%d) cannot be re-read: "+format, append([]any{r.Topic, r.Number, r.Start, r.End}, args...)...),
		phrase.Of("restore the topic's records; or, if the batch has not committed, drop it %s", cmdline.Abandon.By())).At(r.Partition, at)
}

func badBatch(p batch.Partition, offset int64, err error) *batch.Error {
	skip := cmdline.ResetOffsets.With(cmdline.To.Placeholder("OFFSET"),
		cmdline.Source.Set(p.Source), cmdline.Topic.Set(p.Topic), cmdline.Partition.Set(p.Number))
	return phrase.NewError(batch.Permanent, batch.CodeBadRecord, "read", err,
		phrase.Of("the broker holds a record batch that can't be read: find the offset after it with kafka-dump-log, "+
			"and skip all unprocessed records before that offset %s", skip.By())).At(p, offset)
}
