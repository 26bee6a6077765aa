package kafkaconn

import (
	"slices"
	"strings"
	"sync"
)

// shared holds the monitors of this process by their seeds. Sinks and journals replace their clients after a failure,
// and the new client must know which broker to avoid.
var shared = struct {
	sync.Mutex
	monitors map[string]*monitor
}{monitors: map[string]*monitor{}}

func seedsKey(seeds []string) string { return strings.Join(slices.Sorted(slices.Values(seeds)), ",") }

// acquireMonitor returns the monitor for a client, which must release it. A client with a custom dialer gets its own,
// because the same addresses may lead to other servers.
func acquireMonitor(s settings) *monitor {
	shared.Lock()
	defer shared.Unlock()
	key := seedsKey(s.seeds)
	m := shared.monitors[key]
	switch {
	case s.customDialer:
		m = startMonitor(s.seeds)
	case m == nil:
		m = startMonitor(s.seeds)
		shared.monitors[key] = m
	}
	m.references++
	return m
}

// release stops the monitor if no other client uses it.
func (m *monitor) release() {
	shared.Lock()
	defer shared.Unlock()
	m.references--
	if m.references > 0 {
		return
	}
	if key := seedsKey(m.configured); shared.monitors[key] == m {
		delete(shared.monitors, key)
	}
	m.stop()
}
