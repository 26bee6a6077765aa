package main

import (
	"fmt"
	"time"

	"github.com/tridentd/tridentd/engine"
)

// catchUps is how often a standby's txid must advance before it counts as current. The first advance is the load of the
// store, and the second covers what the leader committed during that load.
const catchUps = 4

// reportFollowing prints FOLLOWING once a standby keeps up with a leader that is committing.
func reportFollowing(h *engine.Handle) {
	var last engine.Status
	for advances := 0; advances < catchUps; {
		select {
		case <-h.Done():
			return
		case <-time.After(every):
		}
		now := h.Status()
		if now.Role != engine.Standby {
			return
		}
		if now.Txid > last.Txid {
			advances++
		}
		last = now
	}
	fmt.Println("FOLLOWING")
}
