package kafkagroup

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
)

// failure classifies a failed request. All failures are retried, because a denied permission may be granted later and
// no batch waits for the mirror.
func failure(group string, err error) *batch.Error {
	if errors.Is(err, errDeposed) || batch.CodeOf(err) == batch.CodeLockLost {
		return lost(group, err)
	}
	if e, ok := errors.AsType[*batch.Error](err); ok {
		return e
	}
	code, text, advice := explain(group, err)
	cause := fmt.Errorf("consumer group %s: %w", group, err)
	if text != "" {
		cause = fmt.Errorf("consumer group %s: %s: %w", group, text, err)
	}
	return phrase.NewError(batch.Transient, code, "mirror", cause, advice)
}

func explain(group string, err error) (code batch.Code, text string, advice phrase.Phrase) {
	var ke *kerr.Error
	if !errors.As(err, &ke) {
		if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
			return batch.CodeTimeout, "no answer in time",
				phrase.Plain("check that the brokers run and can be reached from here")
		}
		if errors.Is(err, io.EOF) {
			return batch.CodeUnavailable, "the connection was closed",
				phrase.Plain("check that the TLS and SASL settings match the brokers' listener, and check the user and the password")
		}
		return batch.CodeUnavailable, "no connection",
			phrase.Plain("check that the brokers run and can be reached from here")
	}
	switch ke {
	case kerr.UnknownMemberID, kerr.IllegalGeneration, kerr.RebalanceInProgress, kerr.FencedInstanceID,
		kerr.FencedMemberEpoch, kerr.StaleMemberEpoch, kerr.UnreleasedInstanceID:
		return batch.CodeGroupMembers, "the group has members, and brokers accept offset commits only from members",
			remedy.GroupMembers
	case kerr.GroupAuthorizationFailed, kerr.ClusterAuthorizationFailed:
		return batch.CodeUnauthorized, "this user may not read or write the group's offsets",
			remedy.GroupDenied(group)
	case kerr.TopicAuthorizationFailed:
		return batch.CodeUnauthorized, "this user may not commit offsets of the topic",
			phrase.Plain("grant the user Read on the topic")
	case kerr.SaslAuthenticationFailed, kerr.UnsupportedSaslMechanism, kerr.IllegalSaslState:
		return batch.CodeUnauthorized, "the brokers refuse these credentials",
			phrase.Plain("check the user and the password")
	case kerr.TransactionalIDAuthorizationFailed:
		return batch.CodeUnauthorized, "this user may not use the transactional id that commits offsets while the pipeline holds a lock",
			phrase.Plain("grant the user Write and Describe on the transactional ids that begin with tridentd.mirror.")
	case kerr.ConcurrentTransactions, kerr.UnstableOffsetCommit:
		return batch.CodeGroupCoordinator, "the brokers are still completing the previous transaction",
			phrase.Plain("if this persists, check the brokers that host the topic __transaction_state")
	case kerr.ProducerFenced, kerr.InvalidProducerEpoch:
		return batch.CodeGroupCoordinator, "the brokers aborted the transaction, or another process has fenced the producer",
			phrase.Plain("")
	case kerr.NotCoordinator:
		return batch.CodeGroupCoordinator, "its coordinator has moved to another broker", phrase.Plain("")
	case kerr.CoordinatorNotAvailable, kerr.CoordinatorLoadInProgress:
		return batch.CodeGroupCoordinator, "its coordinator isn't available",
			phrase.Plain("if this persists, check the brokers that host the topic __consumer_offsets")
	case kerr.GroupIDNotFound, kerr.InconsistentGroupProtocol:
		return batch.CodeGroupForeign, "a group of another kind, which holds no offsets, has this name", remedy.OtherGroup
	case kerr.InvalidGroupID:
		return batch.CodeConfiguration, "the brokers don't accept the name", remedy.OtherGroup
	case kerr.OffsetMetadataTooLarge:
		return batch.CodeConfiguration, "the brokers' offset.metadata.max.bytes is too low",
			phrase.Plain("raise it to 512 at least")
	case kerr.UnknownTopicOrPartition, kerr.UnknownTopicID:
		return batch.CodeTopicMissing, "a topic or partition isn't there",
			phrase.Plain("recreate it, or remove it from the source's topics")
	case kerr.RequestTimedOut:
		return batch.CodeTimeout, "the brokers couldn't write in time",
			phrase.Plain("check the brokers that host the topic __consumer_offsets")
	}
	return batch.CodeUnavailable, "", phrase.Plain("")
}

// isPartitionError reports whether an error concerns one partition or topic only.
func isPartitionError(err error) bool {
	return errors.Is(err, kerr.UnknownTopicOrPartition) || errors.Is(err, kerr.TopicAuthorizationFailed)
}
