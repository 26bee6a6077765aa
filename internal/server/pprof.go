package server

import (
	"errors"
	"io"
	"net/http"
	"runtime/pprof"
	"runtime/trace"
	"time"
)

// profile serves what package net/http/pprof would. Importing that package would publish the profiles on the
// http.DefaultServeMux of every program that embeds a pipeline.
func (s *Server) profile(w http.ResponseWriter, r *http.Request) {
	p, name := paramsOf(r), r.PathValue("profile")
	duration := time.Duration(p.number("seconds", 30, 1, 300)) * time.Second
	debug := int(p.number("debug", 0, 0, 2))
	record := func(start func(io.Writer) error, stop func()) {
		extendWriteDeadline(w, duration)
		if err := start(w); err != nil {
			s.fail(w, errBusy)
			return
		}
		defer stop()
		select {
		case <-time.After(duration):
		case <-r.Context().Done():
		case <-s.closing.Done():
		}
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	switch named := pprof.Lookup(name); {
	case !s.guard.Pprof:
		s.fail(w, NotFound(invalid(errors.New("profiles are turned off"), "start the daemon with --pprof")))
	case p.err != nil:
		s.fail(w, p.err)
	case name == "profile":
		record(pprof.StartCPUProfile, pprof.StopCPUProfile)
	case name == "trace":
		record(trace.Start, trace.Stop)
	case named == nil:
		s.fail(w, NotFound(invalid(errors.New("there is no such profile"), "try profile, heap, allocs, goroutine or trace")))
	default:
		if debug > 0 {
			w.Header().Set("Content-Type", textType)
		}
		_ = named.WriteTo(w, debug) // an error means that the client has gone
	}
}
