package kafkasink

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/tridentd/tridentd/batch"
)

func TestBrokerErrorsFollowTheProtocolTable(t *testing.T) {
	// The errors that the sink classifies differently from the table, because it retries with a new producer, or
	// because the client has already retried.
	exceptions := []*kerr.Error{
		kerr.ProducerFenced, kerr.InvalidProducerEpoch, kerr.FencedMemberEpoch, kerr.InvalidProducerIDMapping,
		kerr.UnknownProducerID, kerr.InvalidTxnState, kerr.OutOfOrderSequenceNumber, kerr.DuplicateSequenceNumber,
		kerr.TransactionAbortable, kerr.OperationNotAttempted, kerr.RebootstrapRequired, kerr.ConcurrentTransactions,
		kerr.TransactionCoordinatorFenced, kerr.UnknownTopicOrPartition,
	}
	var s Sink
	for code := int16(-1); code < 200; code++ {
		ke, ok := errors.AsType[*kerr.Error](kerr.ErrorForCode(code))
		if !ok {
			continue
		}
		e := s.failure("sending", fmt.Errorf("wrapped: %w", ke))
		if retried := e.Kind == batch.Transient; retried != (ke.Retriable != slices.Contains(exceptions, ke)) {
			t.Errorf("%s (retriable: %v) is %s", ke.Message, ke.Retriable, e.Kind)
		}
		if e.Kind == batch.Permanent && e.Remedy == "" {
			t.Errorf("%s has no remedy", ke.Message)
		}
	}
}

func TestWithdrawnAccessIsRetried(t *testing.T) {
	var s Sink
	s.connected.Store(true)
	if e := s.failure("claim", kerr.SaslAuthenticationFailed); e.Kind != batch.Transient {
		t.Errorf("credentials that have worked: %v is %s", e, e.Kind)
	}
	if e := s.failure("sending", kerr.TopicAuthorizationFailed); e.Kind != batch.Permanent {
		t.Errorf("a topic that was never writable: %v is %s", e, e.Kind)
	}
	s.sent.Store(true)
	if e := s.failure("sending", kerr.TopicAuthorizationFailed); e.Kind != batch.Transient {
		t.Errorf("a topic that was writable: %v is %s", e, e.Kind)
	}
}
