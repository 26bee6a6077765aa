package cluster

import (
	"context"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/cluster/fabric"
	"github.com/tridentd/tridentd/internal/cluster/protocol"
)

// directMember delivers each message at once, to the last listener of its inbox.
type directMember struct {
	fabric.Member
	inboxes map[int]func([]byte)
}

func (m directMember) Send(inbox int, message []byte) { m.inboxes[inbox](message) }

func (m directMember) Listen(_ context.Context, inbox int, deliver func([]byte)) (func(), error) {
	m.inboxes[inbox] = deliver
	return func() {}, nil
}

// reportLog collects the workers that have reported.
type reportLog struct {
	recipient
	workers []string
}

func (l *reportLog) receive(e protocol.Envelope) {
	l.workers = append(l.workers, e.Message.(protocol.Report).Worker)
}

// An owner may keep its slot for a moment after another version has taken over, or for longer if it is frozen.
func TestMasterHearsOnlySlotsOfItsVersion(t *testing.T) {
	member := directMember{inboxes: map[int]func([]byte){}}
	open := func(version string) *post {
		p := newPost(fabric.Options{Slots: 1, Version: version, Logger: hclog.NewNullLogger()}, nil)
		if err := p.open(t.Context(), member); err != nil {
			t.Fatal(err)
		}
		return p
	}
	var master reportLog
	stop, err := open("new").listen(t.Context(), protocol.ToMaster, 1, &master)
	if err != nil {
		t.Fatal(err)
	}
	defer stop()
	for _, version := range []string{"old", "new"} {
		open(version).send(protocol.Envelope{To: protocol.ToMaster, Message: protocol.Report{Worker: version}})
	}
	if len(master.workers) != 1 || master.workers[0] != "new" {
		t.Errorf("the master has heard %q", master.workers)
	}
}
