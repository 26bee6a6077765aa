package icebergsource

import (
	"context"
	"errors"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/delay"
)

const (
	// pollEvery is how often the catalog is asked for new snapshots.
	pollEvery = 5 * time.Second
	// The bounds of the pause after a failed read.
	minRetry = 100 * time.Millisecond
	maxRetry = 5 * time.Second
)

func isPermanent(err error) bool { return err != nil && batch.KindOf(err) == batch.Permanent }

// located adds the place in the partition to an error.
func (e *tableEmitter) located(err error, offset int64) error {
	if classified, ok := errors.AsType[*batch.Error](err); ok {
		return classified.At(e.partition, offset)
	}
	return err
}

// follow looks for new snapshots until the emitter is closed.
func (e *tableEmitter) follow() {
	for {
		if err := e.refresh(e.ctx); err != nil && !isPermanent(err) && e.ctx.Err() == nil {
			e.log.Warn("looking for new snapshots failed, retrying", "error", err)
		}
		if delay.Sleep(e.ctx, pollEvery) != nil {
			return
		}
	}
}

// refresh adds the spans of the table's new snapshots.
func (e *tableEmitter) refresh(ctx context.Context) error {
	select {
	case e.refreshing <- struct{}{}:
		defer func() { <-e.refreshing }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	err := e.addSpans(ctx)
	if ctx.Err() != nil { // the table is not at fault
		return context.Cause(ctx)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if err != nil || e.refreshErr != nil || !e.hasRefreshed {
		signal(e.ready)
	}
	e.refreshErr = e.located(err, e.spans[len(e.spans)-1].End)
	e.hasRefreshed = e.hasRefreshed || err == nil
	return e.refreshErr
}

func (e *tableEmitter) addSpans(ctx context.Context) error {
	e.mu.Lock()
	last := e.spans[len(e.spans)-1]
	earlier := e.refreshErr
	e.mu.Unlock()
	if isPermanent(earlier) { // Ends may have counted it
		return earlier
	}
	later, err := e.table.snapshotsAfter(ctx, last)
	if err != nil {
		return err
	}
	for _, snapshot := range later {
		if last, err = e.table.spanAfter(ctx, last, snapshot); err != nil {
			return err
		}
		e.mu.Lock()
		e.spans = append(e.spans, last)
		e.mu.Unlock()
		signal(e.wake)
	}
	return nil
}

// readAhead reads blocks while there is room for them, until the emitter is closed.
func (e *tableEmitter) readAhead() {
	c := cursor{table: e.table}
	defer c.close()
	pauses := delay.Doubling(minRetry, maxRetry)
	for e.ctx.Err() == nil {
		s, offset, isDue := e.nextRead()
		if !isDue {
			select {
			case <-e.wake:
			case <-e.ctx.Done():
			}
			continue
		}
		b, err := c.blockAt(e.ctx, s, offset)
		if e.ctx.Err() != nil {
			return
		}
		e.recordRead(offset, b, err)
		switch {
		case err == nil && b.end == s.End:
			c.close() // it holds the list of the snapshot's files
			pauses.Reset()
		case err != nil && !isPermanent(err):
			e.log.Warn("reading the table failed, retrying", "error", err)
			_ = delay.Sleep(e.ctx, pauses.NextBackOff()) // the loop ends if the emitter is closed
		}
	}
}

// nextRead returns where to read next, if there is more to read and room for it.
func (e *tableEmitter) nextRead() (_ span, offset int64, isDue bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	s, isUnread := e.spanAt(e.next)
	bytes, _ := e.ahead()
	return s, e.next, isUnread && bytes < e.budget && !isPermanent(e.readErr)
}

// recordRead takes the result of a read at an offset.
func (e *tableEmitter) recordRead(offset int64, b *block, err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if offset != e.next { // Plan has moved elsewhere meanwhile
		return
	}
	e.readErr = e.located(err, offset)
	if err == nil {
		e.blocks = append(e.blocks, b)
		e.next = b.end
	}
	signal(e.ready)
}
