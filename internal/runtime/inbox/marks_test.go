package inbox

import (
	"context"
	"testing"

	"github.com/tridentd/tridentd/internal/client/receiver"
)

// syncing is a receiver that calls a function for each Sync, which then lasts as long as its context.
type syncing struct {
	receiver.Receiver
	began func()
}

func (s syncing) Sync(ctx context.Context) error {
	s.began()
	<-ctx.Done()
	return ctx.Err()
}

func TestTheMarkOfAStandbyIsReportedBeforeItIsAnswered(t *testing.T) {
	r := newRig(t, "a")
	events := make(chan string, 2)
	r.in.cfg.Awaited = func() { events <- "awaited" }
	r.in.receiver = syncing{began: func() { events <- "sync" }}
	defer r.in.answerMarks(t.Context())()
	r.in.marks.put(1)
	if first := <-events; first != "awaited" {
		t.Errorf("the first event is %s", first)
	}
}
