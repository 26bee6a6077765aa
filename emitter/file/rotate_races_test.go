package file

import (
	"errors"
	"io"
	"testing"

	"github.com/tridentd/tridentd/emitter"
)

// interrupted is a reader that calls a function once, after its first read.
type interrupted struct {
	io.Reader
	then func()
}

func (r *interrupted) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if r.then != nil {
		r.then()
		r.then = nil
	}
	return n, err
}

// attachedCutter returns a cutter that has opened the log, and has read nothing yet.
func attachedCutter(t *testing.T, d logDir) *cutter {
	c := open(t, d.dir, emitter.Lines, "app.log").source.newCutter(d.path("app.log"), nil)
	d.must(c.attach(t.Context()))
	t.Cleanup(func() { d.must(c.detach()) })
	return c
}

func TestARefillBetweenTheFirstReadsMixesNoContent(t *testing.T) {
	d := logDir{t, t.TempDir()}
	d.log("old")
	c := attachedCutter(t, d)
	c.s.r = &interrupted{c.s.r, func() { d.refill("new and longer\n") }}
	if err := c.fill(t.Context()); !errors.Is(err, io.EOF) || string(c.have) != "new and longer\n" {
		t.Errorf("it has read %q, with the error %v", c.have, err)
	}
}

func TestARefillRightAfterTheComparisonIsNoticed(t *testing.T) {
	d := logDir{t, t.TempDir()}
	d.log("old")
	c := attachedCutter(t, d)
	c.fixed = true // as after a record
	consumed := newProgress()
	consumed.add([]byte("old\n"), false)
	c.s.r = &interrupted{c.s.r, func() { d.refill("new and longer\n") }}
	d.must(c.skipTo(t.Context(), c.s, consumed.fingerprint()))
	if err := c.fill(t.Context()); !displaced(err) {
		t.Errorf("it has read %q, with the error %v", c.have, err)
	}
}

func TestALogThatIsRotatedAsAWorkerReachesItsEndIsReadAgain(t *testing.T) {
	d := logDir{t, t.TempDir()}
	d.log("a")
	em := openSource(t, d.dir, Paths("app.log").Rotate(true), emitter.Lines)
	f := em.newPartition(part("app.log"), location{"app.log", d.path("app.log")}, nil)
	f.path = d.path("app.log.1") // the poller has found it there while the worker read
	em.stopped(f, io.EOF, growing)
	if !f.drained {
		t.Error("deleting the rotated file would count as a loss")
	}
	if f.ended || !f.queued {
		t.Error("the next generation need not wait for the lines that were written before the rotation")
	}
}
