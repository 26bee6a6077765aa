package deliver

import (
	"context"
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/sink"
)

// cuttingSender notes whether it could follow the speed of its destination.
type cuttingSender struct {
	sinkport.Port
	log    sinkport.CutLog
	hadLog bool
	waited time.Duration // each delivery waits for a minute
}

func (s *cuttingSender) UseLog(log sinkport.CutLog) { s.log = log }
func (s *cuttingSender) Waited() time.Duration      { return s.waited }
func (*cuttingSender) Close(context.Context) error  { return nil }

func (s *cuttingSender) Send(context.Context, *sink.Output) error {
	s.hadLog = s.log != nil
	s.waited += time.Minute
	return nil
}

func TestTheRowsOfAResetAreCutToo(t *testing.T) {
	s := new(cuttingSender)
	s.Port = sinkport.ForSender(s)
	to := &target{name: "s", Sink: sink.AtLeastOnce(s)}
	if err := targetsOf(to).rewrite(t.Context(), delivery{target: to, out: &sink.Output{Txid: 1}}); err != nil {
		t.Fatal(err)
	}
	if !s.hadLog {
		t.Error("the sender has had no log, and so sends all rows in one request")
	}
}

func TestAWaitThatTheDestinationAsksForIsNotSlowness(t *testing.T) {
	s := new(cuttingSender)
	s.Port = sinkport.ForSender(s)
	to := &target{name: "s", Sink: sink.AtLeastOnce(s)}
	c := targetsOf(to)
	c.cfg.Now = func() time.Time { return time.Unix(0, 0).Add(s.waited) }
	out := &sink.Output{Txid: 1}
	if err := to.Prepare(t.Context(), out); err != nil {
		t.Fatal(err)
	}
	tx := &transaction{deliveries: []delivery{{target: to, out: out}}, prepared: to.Sink}
	if err := c.commit(t.Context(), tx, new(compute.Result)); err != nil || tx.took != 0 {
		t.Errorf("the delivery counts as %s (%v)", tx.took, err)
	}
}
