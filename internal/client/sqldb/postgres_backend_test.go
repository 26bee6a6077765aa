package sqldb

import (
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyAStalledBackendLosesItsConnection(t *testing.T) {
	const soon = 2*livenessTick + probeAfter + connectTimeout
	for name, c := range map[string]struct {
		request  int        // bytes
		findings []activity // in turns
		wait     time.Duration
		closed   bool
	}{
		"it ignores a request":        {1, []activity{awaitsRequest}, soon, true},
		"it is stuck within a result": {0, []activity{isStuck}, soon, true},
		"it has vanished":             {60 * slowestUpload, []activity{isGone}, soon, true},
		"it is missed now and then":   {1, []activity{isGone, mayBeWorking}, time.Hour, false},
		"it works":                    {1, []activity{mayBeWorking}, time.Hour, false},
		"it waits now and then":       {1, []activity{isStuck, mayBeWorking}, time.Hour, false},
		"nothing was requested":       {0, []activity{awaitsRequest}, time.Hour, false},
		"a large request is underway": {60 * slowestUpload, []activity{awaitsRequest}, time.Minute, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newPipedServer(t, dialHealthy)
				client := s.clients[0].(*socket)
				inspections := 0
				client.backend.Store(&backend{pid: 7, inspect: func(context.Context) activity {
					inspections++
					return c.findings[inspections%len(c.findings)]
				}})
				go io.Copy(io.Discard, s.backends[0])
				client.Write(make([]byte, c.request))
				client.SetDeadline(time.Now().Add(c.wait))
				_, err := client.Read(make([]byte, 1))
				if strings.Contains(err.Error(), "process 7 of the server at "+pipedAddress) != c.closed {
					t.Errorf("the read has ended with: %v", err)
				}
				if s.clients[1].(*socket).isClosed() {
					t.Error("another connection was closed")
				}
			})
		})
	}
}
