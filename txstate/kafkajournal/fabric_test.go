package kafkajournal

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/tridentd/tridentd/emitter/kafka"
	"github.com/tridentd/tridentd/internal/cluster/fabric"
	"github.com/tridentd/tridentd/internal/cluster/fabric/fabrictest"
)

// opener gives impatient processes the brokers' shortest session timeout.
func opener(t *testing.T, brokers []string, pipeline string, shortest time.Duration) fabrictest.Open {
	return func(slots int, fingerprint string, impatient bool) fabric.Fabric {
		place := New(kafka.Config{Brokers: brokers, Timeout: time.Minute}).Lease(time.Minute)
		if impatient {
			place = place.Lease(shortest)
		}
		f, err := place.Fabric(fabric.Options{Pipeline: pipeline, Slots: slots, Fingerprint: fingerprint})
		must(t, err)
		return f
	}
}

func TestFabricConformance(t *testing.T) {
	t.Parallel()
	fabrictest.Run(t, func(t *testing.T) fabrictest.Open {
		c := newCluster(t, kfake.NumBrokers(2), kfake.GroupMinSessionTimeout(MinLease))
		return opener(t, c.ListenAddrs(), "p", MinLease)
	})
}
