//go:build realkafka

package processtest

import (
	"bytes"
	"encoding/binary"
	"regexp"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// trap stops a worker in the middle of a series of produce requests. It lets the first of each series pass, and holds
// the others until it is replaced.
type trap struct {
	seriesOf series
	begun    sync.Map // by series
	sprung   atomic.Bool
	replaced chan struct{}
}

// series names the series that a produce request belongs to, or returns "".
type series func(request []byte) string

var journalWrite = regexp.MustCompile(`"unit":\{"key":"write".*?"journal":(\d+).*?"txid":(\d+)`)

// journalParts is the series of the records that a slot appends for one txid.
func journalParts(request []byte) string {
	head := journalWrite.FindSubmatch(request)
	if head == nil || !bytes.Contains(request, []byte(".slots-")) {
		return ""
	}
	return string(bytes.Join(head[1:], []byte(" ")))
}

// sinkRecords returns the series of all records for a sink.
func (c *cluster) sinkRecords(name string) series {
	transactionalID := []byte("tridentd.sink." + c.name + "." + name)
	return func(request []byte) string {
		if bytes.Contains(request, transactionalID) {
			return name
		}
		return ""
	}
}

// setTrap replaces the link's trap. nil only removes it.
func (l *link) setTrap(of series) {
	var next *trap
	if of != nil {
		next = &trap{seriesOf: of, replaced: make(chan struct{})}
	}
	if old := l.trap.Swap(next); old != nil {
		close(old.replaced)
	}
}

// pass returns once a request, which begins with its size, may go on. t may be nil.
func (t *trap) pass(request []byte) {
	if t == nil || kmsg.Key(binary.BigEndian.Uint16(request[4:])) != kmsg.Produce {
		return
	}
	name := t.seriesOf(request)
	if _, begun := t.begun.LoadOrStore(name, true); begun && name != "" {
		t.sprung.Store(true)
		<-t.replaced
	}
}
