package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/tridentd/tridentd/internal/cluster/protocol"
)

// The master broadcasts its status (masterView) when the status changes, and otherwise every idleEvery. A worker asks
// for it only when it has joined, and after a rebalance, which may have replaced the master.

// masterView is what the master tells the other workers.
type masterView struct {
	Master    string // empty in the last view of a term
	Term, Seq uint64 // Term is random, and Seq orders its views
	Version   string
	Slots     []SlotStatus    // nil until the master has opened its store
	Pause     *Pause          // nil unless the master is paused
	Stopping  bool            `json:",omitempty"`
	Tables    string          `json:",omitempty"` // see Worker.AcceptsTable
	Summary   json.RawMessage `json:",omitempty"` // see Worker.MasterSummary
	Bases     []string        `json:",omitempty"` // see Worker.CopyBases
}

// bulletin holds the master's view. The master uses it to publish the view, and other workers to keep the last one that
// they received.
type bulletin struct {
	doubted chan struct{} // receives when the master may have changed
	urgent  chan struct{} // receives when the view must be sent at once
	news    chan struct{} // receives when a view has been heard

	composing sync.Mutex // held while a view is built, so that seq follows the content; taken before mu
	seq       uint64

	mu    sync.Mutex // guards the fields below; taken before the fabric's locks
	term  uint64     // 0 unless this process is the master
	heard masterView
	until time.Time // when heard expires
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Lead announces this worker as the master, until stop is called.
func (w *Worker) Lead(ctx context.Context) (stop func()) {
	b, term := &w.bulletin, rand.Uint64()|1
	b.setTerm(term)
	ctx, cancel := context.WithCancel(ctx)
	var publishing sync.WaitGroup
	publishing.Go(func() { w.publish(ctx) })
	return func() {
		cancel()
		publishing.Wait()
		b.setTerm(0)
		last, _ := json.Marshal(masterView{Term: term}) // it holds only numbers
		w.post.broadcast(last)
	}
}

func (b *bulletin) setTerm(term uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.term, b.heard = term, masterView{}
	if term == 0 { // as the master, this process has ignored its successor's broadcasts
		signal(b.doubted)
	}
}

func (w *Worker) publish(ctx context.Context) {
	var content []byte
	var sent time.Time
	for {
		v := w.ownView(ctx)
		unnumbered := v
		unnumbered.Seq = 0
		now, err := json.Marshal(unnumbered)
		// A master that has not opened its store answers no questions, so it repeats its view.
		if err == nil && (!bytes.Equal(now, content) || v.Slots == nil || time.Since(sent) >= idleEvery) {
			content, sent = now, time.Now()
			body, _ := json.Marshal(v) // as above
			w.post.broadcast(body)
		}
		select {
		case <-tick(probeEvery):
		case <-w.bulletin.urgent:
		case <-ctx.Done():
			return
		}
	}
}

// ownView returns the view of the master in this process.
func (w *Worker) ownView(ctx context.Context) masterView {
	b := &w.bulletin
	b.composing.Lock()
	defer b.composing.Unlock()
	b.seq++
	v := masterView{Master: w.cfg.Name, Seq: b.seq, Version: w.version, Slots: w.reportedSlots(), Pause: w.cfg.Pause()}
	v.Stopping = w.cfg.Stopping()
	v.Bases = w.baseNames()
	v.Summary, _ = w.cfg.Report(ctx, "") // the view is useful without it
	b.mu.Lock()
	defer b.mu.Unlock()
	v.Term, v.Tables = b.term, w.fabric.Memo()
	return v
}

// reportedSlots returns what the slots have reported to a Master in this process, or nil if there is none.
func (w *Worker) reportedSlots() []SlotStatus {
	if _, local := w.post.lookup(protocol.ToMaster); local != nil {
		return local.recipient.(*Master).slots()
	}
	return nil
}

// followMaster asks for the master's view whenever that is in doubt, until ctx ends.
func (w *Worker) followMaster(ctx context.Context) {
	for ctx.Err() == nil {
		_ = w.askView(ctx, askStatus, nil) // Unready reports that there is no master
		select {
		case <-w.bulletin.doubted:
		case <-ctx.Done():
		}
	}
}

func (w *Worker) askView(ctx context.Context, about subject, request []byte) error {
	body, err := w.askMaster(about)(ctx, request)
	if err == nil {
		w.hear(body)
	}
	return err
}

// hear stores a masterView that has arrived in a broadcast or an answer.
func (w *Worker) hear(body []byte) {
	var v masterView
	if err := json.Unmarshal(body, &v); err != nil {
		w.log.Warn("the master's status is malformed, and is ignored", "error", err)
		return
	}
	b := &w.bulletin
	b.mu.Lock()
	defer b.mu.Unlock()
	switch same := v.Term == b.heard.Term; {
	case b.term != 0, v.Term == 0:
	case v.Master == "" && same:
		b.heard.Master = "" // Seq is kept, so that a delayed older answer is ignored
		signal(b.doubted)   // the views of a fenced master may have displaced its successor's
	case v.Master == "", same && (v.Seq < b.heard.Seq || b.heard.Master == ""):
	default:
		b.heard, b.until = v, time.Now().Add(idleEvery+silentAfter)
		signal(b.news)
		if v.Version == w.version && v.Tables != "" {
			w.fabric.SetMemo(v.Tables)
		}
	}
}

// doubt makes the view expire soon, unless a master confirms it.
func (b *bulletin) doubt() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if soon := time.Now().Add(silentAfter); soon.Before(b.until) {
		b.until = soon
	}
	signal(b.doubted)
}

// view returns the view of a master in another process, which is zero if none is known. own reports whether this
// process is the master.
func (b *bulletin) view() (_ masterView, own bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.heard.Master == "" || time.Now().After(b.until) {
		return masterView{}, b.term != 0
	}
	return b.heard, false
}

// AcceptsTable reports whether the master may use the content that it has read for a static table. The first master of
// a version decides which content that is. The workers keep its digests as their fabric's memo, which a worker gets
// when it joins. A table thus stays the same for as long as any worker of the version runs.
func (w *Worker) AcceptsTable(name string, digest uint64) bool {
	tables := map[string]uint64{}
	_ = json.Unmarshal([]byte(w.fabric.Memo()), &tables) // it is empty at first
	if decided, ok := tables[name]; ok {
		return digest == decided
	}
	tables[name] = digest
	memo, _ := json.Marshal(tables) // it holds only strings and numbers
	w.fabric.SetMemo(string(memo))
	signal(w.bulletin.urgent)
	return true
}

// MasterSummary returns what Config.Report last returned for the empty subject on a master in another process, or nil.
// It does no I/O.
func (w *Worker) MasterSummary() []byte {
	v, _ := w.bulletin.view()
	return v.Summary
}

// AskMaster returns what Config.Report returns for a subject on the master.
func (w *Worker) AskMaster(ctx context.Context, about string) ([]byte, error) {
	return w.askMaster(askReport)(ctx, []byte(about))
}
