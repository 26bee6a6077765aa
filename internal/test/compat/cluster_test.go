//go:build !record

package compat

import (
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter/kafka"
	"github.com/tridentd/tridentd/internal/cluster/fabric"
	"github.com/tridentd/tridentd/txstate/kafkajournal"
)

// This follows the guide's steps for a release with another cluster protocol. The topics are those that the release has
// left, with a recorded batch. A member of the group under the release's protocol stands for its last running worker.
func TestAClusterWithAnOlderProtocolIsUpgradedByStoppingIt(t *testing.T) {
	t.Parallel()
	w := unpack(t, "7e3183f9/kafka-cluster")
	place := kafkajournal.New(kafka.Config{Brokers: w.broker.ListenAddrs(), Timeout: patience}).Lease(time.Minute)
	old, err := fabric.HostOf(place).Fabric(fabric.Options{Pipeline: "board", Slots: 2, Fingerprint: "v4", Logger: hclog.NewNullLogger()})
	check(t, err)
	defer old.Close()
	member, err := old.Join(t.Context())
	check(t, err)

	_, log := w.exits(4, runLine)
	if !strings.Contains(log, string(batch.CodePlanChanged)) || !strings.Contains(log, "stop all workers") {
		t.Errorf("next to an old worker, a new one stops with:\n%s", log)
	}
	for slot := range 2 {
		if err := member.Confirm(t.Context(), slot); err != nil {
			t.Errorf("the old worker has lost slot %d: %v", slot, err)
		}
	}

	member.Leave(t.Context())
	w.checkResumes()
}
