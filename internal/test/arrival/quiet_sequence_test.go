package arrival

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/polled"
	"github.com/tridentd/tridentd/engine"
)

// sequence reports the two partitions of a topic like files that are read in order of name.
type sequence struct {
	emitter.Source
	nextIsReadable atomic.Bool
}

func (s *sequence) Open(id string, framing emitter.Framing, env emitter.Env) (emitter.Emitter, error) {
	em, err := s.Source.Open(id, framing, env)
	return sequenceEmitter{em, s}, err
}

type sequenceEmitter struct {
	emitter.Emitter
	of *sequence
}

func (e sequenceEmitter) Status() []emitter.Status {
	all := e.Emitter.Status()
	switch {
	case len(all) < 2:
	case e.of.nextIsReadable.Load():
		all[0].Dormant = true
	default:
		all[1] = emitter.Status{Partition: all[1].Partition, End: -1, LogEnd: -1, Dormant: true, Err: refused()}
	}
	return all
}

func TestASequenceIsNotIdleWhileItsNextPartitionIsUnread(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var in, owners topic
		var out alerts
		files := &sequence{Source: polled.New("versions", &owners)}
		began := time.Now()
		owners.send(0, "old", began.Add(-time.Hour))
		in.send(0, "a", began.Add(-time.Second))
		in.send(0, "a", began)
		newService(t, func() *engine.Pipeline {
			p := engine.New("test")
			oneKey := func(ping) string { return "key" }
			versions := engine.From(p, "versions", files, codec.JSON[ping]()).EventTime(timeOf, 0)
			table := engine.Latest(versions, "owners", oneKey, "id").History(time.Hour)
			pings := in.stream(p, "pings").EventTime(timeOf, 0)
			nameOwner := func(_ ping, owner *ping) string { return owner.Device }
			engine.To(engine.LookupAsOf(pings, table, "owned", oneKey, nameOwner), "alerts", &out)
			return p
		})
		time.Sleep(2 * time.Minute)
		owners.send(1, "new", began.Add(-time.Minute))
		files.nextIsReadable.Store(true)
		time.Sleep(2 * time.Minute)
		expect(t, "owners", out.devices(t), []string{"new"})
	})
}
