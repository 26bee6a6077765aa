package kafkaconn

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/client/downtime"
)

// Silence is counted in ticks, not by the clock, so that a pause of this process does not count against the brokers.
const (
	tickInterval = time.Second
	pingTicks    = 2 // after this much silence, a broker is pinged
	downTicks    = 5 // after this much, it is down. By default the cluster removes a broker after 9 s.
	// forgetTicks is the silence after which an excluded broker counts as decommissioned, unless it is a seed.
	forgetTicks = 3600

	// requestLimit bounds the monitor's own requests, including the connection.
	requestLimit = 10 * time.Second
)

// monitor watches the brokers of one cluster. The package's documentation describes what it does.
type monitor struct {
	configured []string // the seeds in the clients' options
	stop       context.CancelFunc
	references int // guarded by shared

	mu        sync.Mutex // guards the fields below
	clients   map[*client]bool
	pipelines map[string]bool
	brokers   map[string]*broker // by address
	members   []string           // as a witness last listed them; nil unless a broker is down
	seeds     []string           // those that the clients use now
}

func startMonitor(seeds []string) *monitor {
	ctx, stop := context.WithCancel(context.Background())
	m := &monitor{
		configured: seeds, seeds: seeds, stop: stop,
		clients: map[*client]bool{}, pipelines: map[string]bool{}, brokers: map[string]*broker{},
	}
	for _, seed := range seeds {
		if _, _, err := net.SplitHostPort(seed); err == nil { // one without a port is added when a client dials it
			m.track(seed)
		}
	}
	go m.run(ctx)
	return m
}

func (m *monitor) add(c *client, pipeline string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.clients[c] = true
	if pipeline != "" {
		m.pipelines[pipeline] = true
	}
	if !slices.Equal(m.seeds, m.configured) {
		c.setSeeds(m.seeds)
	}
}

func (m *monitor) remove(c *client) (found bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	found = m.clients[c]
	delete(m.clients, c)
	return found
}

func (m *monitor) broker(addr string) *broker {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.track(addr)
	return m.brokers[addr]
}

// track adds the brokers that are not known yet. The caller holds m.mu.
func (m *monitor) track(addrs ...string) {
	for _, addr := range addrs {
		if m.brokers[addr] == nil {
			m.brokers[addr] = newBroker(addr)
		}
	}
}

func (m *monitor) run(ctx context.Context) {
	unregister := downtime.Register(m)
	defer unregister()
	var w witness
	defer w.close()
	for delay.Sleep(ctx, tickInterval) == nil {
		s, ok := m.anySettings()
		if !ok {
			continue
		}
		working, silent, anyDown := m.tick()
		for _, b := range silent {
			go b.ping(ctx, s)
		}
		var members []string
		if anyDown && len(working) > 0 {
			members = w.members(ctx, s, working)
		} else {
			w.close()
		}
		m.update(members, s.log)
	}
}

// anySettings returns the settings of a random client, so that one with wrong credentials does not disable the monitor.
// ok is false if there is nothing to do: without clients, or without a second broker.
func (m *monitor) anySettings() (s settings, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.clients) == 0 || len(m.brokers) < 2 {
		return settings{}, false
	}
	clients := slices.Collect(maps.Keys(m.clients))
	return clients[rand.IntN(len(clients))].settings, true
}

// tick updates the silence of each broker, and classifies the brokers by it.
func (m *monitor) tick() (working, silent []*broker, anyDown bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for addr, b := range m.brokers {
		b.tick()
		switch {
		case b.silence < pingTicks:
			working = append(working, b)
		case b.silence >= forgetTicks && b.excluded.Load() && !slices.Contains(m.configured, addr):
			delete(m.brokers, addr)
		default:
			silent = append(silent, b)
			anyDown = anyDown || b.down()
		}
	}
	if !anyDown || len(working) == 0 { // in the second case, the clients' own errors describe the outage
		m.members = nil
	}
	return working, silent, anyDown
}

// update starts and ends exclusions. members is the witness's answer in this tick, or nil.
func (m *monitor) update(members []string, log kgo.Logger) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if members != nil {
		m.members = members
		m.track(members...)
	}
	var anyExcluded, newlyExcluded bool
	for addr, b := range m.brokers {
		failed := b.down() && m.members != nil
		excluded := failed && !slices.Contains(m.members, addr)
		wasExcluded := b.excluded.Swap(excluded)
		anyExcluded = anyExcluded || excluded
		newlyExcluded = newlyExcluded || excluded && !wasExcluded
		switch {
		case failed && (!b.reported || excluded && !wasExcluded):
			b.reported = true
			logAt(log, kgo.LogLevelError, b.warning())
		case b.reported && !b.down():
			b.reported = false
			logAt(log, kgo.LogLevelWarn, fmt.Sprintf("Kafka broker %s answers again", addr))
		}
	}
	m.chooseSeeds(anyExcluded)
	if newlyExcluded {
		m.leaveExcluded()
	}
}

// chooseSeeds makes the working members the clients' seeds while a broker is excluded. Any configured seed could lead
// to that broker, under another name or through a load balancer. The caller holds m.mu.
func (m *monitor) chooseSeeds(anyExcluded bool) {
	seeds := slices.DeleteFunc(slices.Clone(m.members), func(addr string) bool { return m.brokers[addr].down() })
	if !anyExcluded || len(seeds) == 0 {
		seeds = m.configured
	}
	if slices.Equal(seeds, m.seeds) {
		return
	}
	m.seeds = seeds
	for c := range m.clients {
		c.setSeeds(seeds)
	}
}

// leaveExcluded fails the requests that may be waiting for an excluded broker, so that the clients retry them at its
// successors. The caller holds m.mu.
func (m *monitor) leaveExcluded() {
	for addr, b := range m.brokers {
		if !slices.Contains(m.members, addr) {
			b.disconnect()
		}
	}
	for c := range m.clients {
		c.reloadBrokers()
	}
}

// Warnings implements downtime.Reporter. If no client has named its pipeline, they apply to all pipelines.
func (m *monitor) Warnings(pipeline string) []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.pipelines) > 0 && !m.pipelines[pipeline] {
		return nil
	}
	var warnings []string
	for _, b := range m.brokers {
		if b.reported {
			warnings = append(warnings, b.warning())
		}
	}
	return warnings
}

func (b *broker) warning() string {
	if b.excluded.Load() {
		return fmt.Sprintf("Kafka broker %s does not answer, and the cluster does not list it; using the other brokers",
			b.addr)
	}
	return fmt.Sprintf("Kafka broker %s does not answer; waiting for it, or for the cluster to replace it", b.addr)
}

func logAt(log kgo.Logger, level kgo.LogLevel, text string) {
	if log != nil && log.Level() >= level {
		log.Log(level, text)
	}
}
