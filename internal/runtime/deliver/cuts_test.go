package deliver

import (
	"context"
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/sink"
)

// cuttingSender notes whether it could follow the speed of its destination.
type cuttingSender struct {
	sinkport.Port
	log    sinkport.CutLog
	hadLog bool
}

func (s *cuttingSender) UseLog(log sinkport.CutLog) { s.log = log }
func (*cuttingSender) Waited() time.Duration        { return 0 }
func (*cuttingSender) Close(context.Context) error  { return nil }

func (s *cuttingSender) Send(context.Context, *sink.Output) error {
	s.hadLog = s.log != nil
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
