package datadir

import (
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/internal/server"
)

// clusterFinding reports whether a cluster, as one of its workers sees it, can commit batches.
func clusterFinding(c *server.ClusterStatus) doctor.Finding {
	waiting := 0
	for _, s := range c.Slots {
		if s.Phase != "ready" {
			waiting++
		}
	}
	f := doctor.Finding{
		Level: doctor.Warn, Subject: "cluster", Code: batch.CodeUnavailable,
		Remedy: "if this lasts, see the status command and the workers' logs",
	}
	switch {
	case c.Master == "":
		f.Text = "no master has answered lately"
	case waiting > 0:
		f.Text = fmt.Sprintf("batches wait for %d of %d slots", waiting, len(c.Slots))
	default:
		return doctor.Finding{
			Subject: f.Subject, Text: fmt.Sprintf("all %d slots are ready, and the master is %s", len(c.Slots), c.Master),
		}
	}
	return f
}
