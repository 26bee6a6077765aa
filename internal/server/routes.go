package server

import (
	"context"
	_ "embed" // for openapi.yaml
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tridentd/tridentd/internal/base/delay"
)

//go:embed openapi.yaml
var openAPI []byte

// contentPolicy lets a page load its own files and call its own API, and nothing else.
const contentPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; " +
	"font-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// metricsRoute shows no rows, so it is open to a scraper that runs as another local user.
const metricsRoute = "GET /metrics"

// route is one operation of openapi.yaml.
type route struct {
	pattern string
	role    Role
	handle  http.HandlerFunc
}

func (s *Server) routes() []route {
	c := &s.costs
	return []route{
		{"GET /{$}", RoleNone, s.index},
		{"GET /assets/{file...}", RoleNone, s.asset},
		{"GET /healthz", RoleNone, s.healthz},
		{"GET /readyz", RoleNone, s.readyz},
		{metricsRoute, RoleReader, s.metrics.ServeHTTP},
		{"GET /debug/pprof/{profile}", RoleOperator, s.profile},
		{"GET /api/v1/openapi.yaml", RoleNone, serveOpenAPI},
		{"GET /api/v1/session", RoleNone, s.session},
		{"POST /api/v1/session", RoleReader, s.beginSession},
		{"DELETE /api/v1/session", RoleNone, s.endSession},

		{"GET /api/v1/status", RoleReader, s.status},
		{"GET /api/v1/events", RoleReader, s.events},
		{"GET /api/v1/history", RoleReader, answer(s, c.light, history)},
		{"GET /api/v1/catalog", RoleReader, answer(s, c.light, catalog)},
		{"GET /api/v1/graph", RoleReader, answer(s, c.light, graph)},
		{"GET /api/v1/operators", RoleReader, answer(s, c.light, operators)},
		{"GET /api/v1/positions", RoleReader, s.positions},
		{"GET /api/v1/offsets", RoleReader, answer(s, c.external, offsets)},
		{"GET /api/v1/waits", RoleReader, answer(s, c.scan, waits)},
		{"GET /api/v1/doctor", RoleReader, answer(s, c.external, findings)},

		{"GET /api/v1/ledger", RoleReader, s.ledger},
		{"GET /api/v1/batches", RoleReader, answer(s, c.scan, batches)},
		{"GET /api/v1/batches/find", RoleReader, answer(s, c.scan, findBatch)},
		{"GET /api/v1/batches/{txid}", RoleReader, answer(s, c.scan, oneBatch)},
		{"GET /api/v1/batches/{txid}/records", RoleReader, answer(s, c.external, records)},
		{"GET /api/v1/rejected", RoleReader, s.budgeted(answer(s, c.scan, rejected))},
		{"GET /api/v1/dead-letters", RoleReader, answer(s, c.external, deadLetters)},

		{"GET /api/v1/states", RoleReader, s.states},
		{"GET /api/v1/states/{name}", RoleReader, s.budgeted(s.query)},
		{"GET /api/v1/states/{name}/rows", RoleReader, s.budgeted(answer(s, c.scan, page))},
		{"GET /api/v1/states/{name}/download", RoleReader, s.budgeted(needs(s, s.download))},
		{"GET /api/v1/states/{name}/changes", RoleReader, s.budgeted(needs(s, s.changes))},
		{"GET /api/v1/states/{name}/diff", RoleReader, s.budgeted(needs(s, s.diff))},
		{"GET /api/v1/states/{name}/explain", RoleReader, answer(s, c.replay, explain)},
		{"GET /api/v1/queries", RoleReader, needs(s, s.queries)},
		{"GET /api/v1/queries/{name}", RoleReader, s.budgeted(needs(s, s.call))},
		{"POST /api/v1/queries/{name}", RoleReader, s.budgeted(needs(s, s.call))},
		{"GET /api/v1/streams", RoleReader, needs(s, s.streams)},
		{"GET /api/v1/sql", RoleReader, s.budgeted(needs(s, s.sql))},
		{"POST /api/v1/sql", RoleReader, s.budgeted(needs(s, s.sql))},
		{"GET /api/v1/sql/rows", RoleReader, s.budgeted(answer(s, c.sql, firstRows))},

		{"POST /api/v1/sources/{name}", RoleNone, s.post}, // it checks the right to post itself

		{"GET /api/v1/verify", RoleReader, answer(s, c.light, verification)},
		{"POST /api/v1/verify", RoleReader, answer(s, c.light, s.startVerifying)},
		{"DELETE /api/v1/verify", RoleReader, answer(s, c.light, s.cancelVerifying)},
		{"GET /api/v1/savepoints", RoleReader, answer(s, c.external, savepoints)},
		{"POST /api/v1/savepoints", RoleOperator, answer(s, c.save, createSavepoint)},
		{"GET /api/v1/disk", RoleReader, answer(s, c.scan, diskUsage)},
		{"POST /api/v1/reclaim", RoleOperator, answer(s, c.save, reclaim)},
		{"POST /api/v1/pause", RoleOperator, needs(s, s.pause)},
		{"POST /api/v1/resume", RoleOperator, needs(s, s.resume)},
		{"POST /api/v1/reload", RoleOperator, answer(s, c.reload, reload)},
		{"POST /api/v1/resync", RoleOperator, answer(s, c.reload, resync)},
		{"POST /api/v1/resync/dry-run", RoleOperator, answer(s, c.compare, compareTables)},
		{"POST /api/v1/states/{name}/delete", RoleOperator, answer(s, c.reload, deleteKeys)},
		{"POST /api/v1/stop", RoleOperator, s.stop},
		{"POST /api/v1/checkpoint", roleSocket, needs(s, s.checkpoint)},
	}
}

// Handler returns the API and the console, guarded as Config.Access says.
func (s *Server) Handler() http.Handler { return s.handler(false) }

// viaSocket is the context key that marks requests on the socket, whose file mode has authenticated them.
type viaSocket struct{}

func (s *Server) role(r *http.Request) Role {
	if r.Context().Value(viaSocket{}) != nil {
		return roleSocket
	}
	return s.guard.role(r)
}

// hasLeftDirectory reports whether the pipeline has stopped. The process may still serve a copy of its store, but
// commands must then read the data directory, which one of them may have changed.
func (s *Server) hasLeftDirectory() bool {
	b, ok := s.backend.(interface{ Stopped() bool })
	return ok && b.Stopped()
}

func readsStore(path string) bool {
	route, ok := strings.CutPrefix(path, "/api/v1/")
	return ok && !slices.Contains([]string{"status", "events", "history", "operators", "pause", "resume", "reload", "stop"}, route)
}

func (s *Server) handler(socket bool) http.Handler {
	mux := http.NewServeMux()
	for _, rt := range s.routes() {
		if rt.role == RoleReader {
			rt.handle = s.reportingStaleness(rt.handle)
		}
		if waitsFirst(rt) {
			rt.handle = s.atLeast(rt.handle)
		}
		mux.Handle(rt.pattern, s.authorized(rt))
	}
	return secured(func(w http.ResponseWriter, r *http.Request) {
		if socket {
			r = r.WithContext(context.WithValue(r.Context(), viaSocket{}, true))
			if s.hasLeftDirectory() && readsStore(r.URL.Path) {
				s.fail(w, errEnding)
				return
			}
		} else if err := s.guard.admit(r); err != nil {
			s.fail(w, err)
			return
		}
		mux.ServeHTTP(w, r)
	})
}

// authorized runs a route for the callers whose role suffices, and logs each use of an operator's rights.
func (s *Server) authorized(rt route) http.HandlerFunc {
	if rt.role == RoleNone {
		return rt.handle
	}
	return func(w http.ResponseWriter, r *http.Request) {
		if rt.pattern == metricsRoute && s.guard.isLocal(r) {
			rt.handle(w, r)
			return
		}
		role := s.role(r)
		if role < rt.role {
			if role == RoleNone && s.guard.needsToken() {
				w.Header().Set("WWW-Authenticate", `Bearer realm="tridentd"`)
			}
			s.log.Debug("request refused", "route", rt.pattern, "client", r.RemoteAddr, "role", role.String())
			s.fail(w, s.guard.refusal(r, role, rt.role))
			return
		}
		if rt.role == RoleOperator {
			client := r.RemoteAddr
			if role == roleSocket {
				client = "socket"
			}
			s.log.Info("operator request", "route", rt.pattern, "client", client)
		}
		if role != roleSocket && (s.guard.needsToken() || s.guard.Authorize != nil) {
			ctx, stop := s.whileAuthorized(r, rt.role)
			defer stop()
			r = r.WithContext(ctx)
		}
		rt.handle(w, r)
	}
}

// recheckEvery is how often a running request is authenticated again.
const recheckEvery = time.Second

// stillHas authenticates a running request again, and returns an error if it no longer has the role that it needs.
func (s *Server) stillHas(r *http.Request, needs Role) error {
	if role := s.role(r); role < needs {
		return s.guard.refusal(r, role, needs)
	}
	return nil
}

// whileAuthorized returns a context of r that ends when r loses a role, so that removing a token ends its requests.
func (s *Server) whileAuthorized(r *http.Request, needs Role) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(r.Context())
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for delay.Sleep(ctx, recheckEvery) == nil {
			if err := s.stillHas(r, needs); err != nil {
				cancel(err)
			}
		}
	})
	return ctx, func() {
		cancel(nil)
		watcher.Wait()
	}
}

// probes is the handler of Config.MetricsListen.
func (s *Server) probes() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /healthz", s.healthz)
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) { s.readiness(w, r, false) })
	mux.Handle("GET /metrics", s.metrics)
	return secured(mux.ServeHTTP)
}

// secured adds the headers that every response has.
func secured(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Cache-Control", "no-store")
		h.Set("Content-Security-Policy", contentPolicy)
		h.Set("Cross-Origin-Opener-Policy", "same-origin")
		h.Set("Cross-Origin-Resource-Policy", "same-origin")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("X-Content-Type-Options", "nosniff")
		next(w, r)
	}
}

func serveOpenAPI(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "application/yaml")
	_, _ = w.Write(openAPI) // an error means that the client has gone
}

func (s *Server) index(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Vary", "Accept")
	if strings.Contains(r.Header.Get("Accept"), "text/html") && s.console.serve(w, r, "index.html") {
		return
	}
	w.Header().Set("Content-Type", textType)
	_, _ = w.Write([]byte(routeList)) // an error means that the client has gone
}

const routeList = `tridentd

/healthz               liveness
/readyz                readiness, or why batches cannot be processed
/metrics               Prometheus metrics
/api/v1/status         the pipeline's status
/api/v1/catalog        its tables, views and sinks in SQL
/api/v1/states         its states
/api/v1/states/NAME    the rows of a state; ?key=… selects by the leading key columns
/api/v1/queries        its queries
/api/v1/queries/NAME   the result of one; ?ARGUMENT=VALUE&…
/api/v1/sql            the result of a SELECT over the states; ?q=…
/api/v1/sources/NAME   POST records to a source with the connector http
/api/v1/ledger         committed batches; ?from=N&to=M
/api/v1/positions      committed offsets
/api/v1/openapi.yaml   all routes

Open this address in a browser for the console.
`
