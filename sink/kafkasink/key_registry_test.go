package kafkasink_test

import (
	"context"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/sink/kafkasink"
)

func TestTombstonesWithRegisteredKeysNeedTransactions(t *testing.T) {
	schemaID := func(context.Context) ([]byte, error) { return []byte{0, 0, 0, 0, 1}, nil }
	for _, deletes := range []bool{false, true} {
		s, err := kafkasink.New(kafkasink.Config{Topic: "out", Plain: true, Deletes: deletes, KeyHead: schemaID})
		if err == nil {
			err = s.Close(t.Context())
		}
		if isRefused := err != nil && batch.CodeOf(err) == batch.CodeConfiguration; isRefused != deletes {
			t.Errorf("with Deletes = %t, the error is %v", deletes, err)
		}
	}
}
