package server

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/tridentd/tridentd/internal/base/delay"
)

const (
	statusEvery  = time.Second
	changesEvery = 250 * time.Millisecond
	// heartbeat keeps proxies from closing a quiet stream.
	heartbeat = 15 * time.Second
)

// eventStream sends server-sent events.
type eventStream struct {
	s     *Server
	w     http.ResponseWriter
	r     *http.Request
	begun bool
}

// streamEvents responds with the events that f sends. The context of f ends when the request or until does. If f fails
// before it has sent anything, the client gets an error response. Otherwise it gets the error as the last event.
func (s *Server) streamEvents(until context.Context, w http.ResponseWriter, r *http.Request,
	f func(context.Context, *eventStream) error,
) {
	release, err := acquire(s.costs.streams)
	if err != nil {
		s.fail(w, err)
		return
	}
	defer release()
	ctx, cancel := endingWith(r.Context(), until)
	defer cancel()
	out := &eventStream{s: s, w: w, r: r}
	err = f(ctx, out)
	if out.begun {
		_ = out.write(event("failure", ErrorStatusOf(s.spelled(err), time.Time{}))) // the client may have gone
	} else {
		s.fail(w, err)
	}
}

func event(name string, data any) string {
	text, err := json.Marshal(data)
	if err != nil {
		panic(fmt.Sprintf("server: %T as JSON: %v", data, err))
	}
	return "event: " + name + "\ndata: " + string(text) + "\n\n"
}

// send writes text if the client is still authorized, so that removing a token ends its streams.
func (e *eventStream) send(text string) error {
	if err := e.s.stillHas(e.r, RoleReader); err != nil {
		return err
	}
	return e.write(text)
}

func (e *eventStream) write(text string) error {
	if !e.begun {
		e.begun = true
		e.w.Header().Set("Content-Type", "text/event-stream")
		e.w.Header().Set("X-Accel-Buffering", "no") // for nginx
	}
	extendWriteDeadline(e.w, heartbeat)
	if _, err := e.w.Write([]byte(text)); err != nil {
		return err
	}
	return http.NewResponseController(e.w).Flush()
}

// statusFeed composes the events for one client of /api/v1/events.
type statusFeed struct {
	s          *Server
	partitions bool
	cataloger  Cataloger // nil unless the client wants the catalog
	catalog    *Catalog  // that was sent last
	sampled    time.Time // of the sample that was sent last
}

// next returns the status, with the catalog if that has changed and with the new samples.
func (f *statusFeed) next(ctx context.Context) (text string) {
	if f.cataloger != nil {
		if c := f.cataloger.Catalog(); c != f.catalog {
			text, f.catalog = event("catalog", c), c
		}
	}
	st := f.s.currentStatus(ctx)
	if !f.partitions {
		st.Partitions = []PartitionStatus{}
	}
	text += event("status", st)
	if monitor, ok := f.s.backend.(Monitor); ok {
		for _, sample := range monitor.History(f.sampled).Samples {
			text, f.sampled = text+event("sample", sample), sample.Time
		}
	}
	return text
}

func (s *Server) events(w http.ResponseWriter, r *http.Request) {
	s.streamEvents(s.closing, w, r, func(ctx context.Context, out *eventStream) error {
		p := paramsOf(r)
		feed := statusFeed{s: s, partitions: p.choice("partitions", "true", "false") != "false", sampled: time.Now()}
		if p.choice("catalog", "true", "false") == "true" {
			feed.cataloger, _ = s.backend.(Cataloger)
		}
		err := p.err
		for err == nil {
			if err = out.send(feed.next(ctx)); err == nil {
				err = delay.Sleep(ctx, statusEvery)
			}
		}
		if errors.Is(err, errEnding) { // the last status says why, and the client cannot request it afterwards
			_ = out.send(feed.next(context.WithoutCancel(ctx))) // the client may have gone
		}
		return err
	})
}

func (s *Server) changes(b Browser, w http.ResponseWriter, r *http.Request) {
	s.streamEvents(s.untilClosed(), w, r, func(ctx context.Context, out *eventStream) error {
		p := paramsOf(r)
		sel, limit := p.selection(), int(p.number("limit", 1000, 1, MaxLimit))
		sel.Initial = p.choice("initial", "true", "false") == "true"
		if p.err != nil {
			return p.err
		}
		feed, err := b.Watch(ctx, sel, limit)
		if err != nil {
			return err
		}
		defer feed.Close()
		for {
			waiting, cancel := context.WithTimeout(ctx, heartbeat)
			changes, err := feed.Next(waiting)
			cancel()
			switch {
			case err == nil:
				err = out.sendChanges(ctx, changes)
			case errors.Is(err, context.DeadlineExceeded):
				err = out.send(":\n\n")
			}
			if err == nil && !changes.More {
				err = delay.Sleep(ctx, changesEvery)
			}
			if err != nil {
				return err
			}
		}
	})
}

// sendChanges sends one event. While more parts follow, the feed holds a snapshot for which a shutdown waits. The end of
// ctx then also ends a write to a client that has stalled.
func (e *eventStream) sendChanges(ctx context.Context, c Changes) error {
	text := event("changes", c)
	if c.More {
		interrupted := make(chan struct{})
		stop := context.AfterFunc(ctx, func() {
			defer close(interrupted)
			_ = http.NewResponseController(e.w).SetWriteDeadline(time.Now()) // as in extendWriteDeadline
		})
		defer func() {
			if !stop() {
				<-interrupted // the writer must not be used after the handler has returned
			}
		}()
	}
	return e.send(text)
}
