package admin

import (
	"net/http"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/operate/backend"
	"github.com/tridentd/tridentd/internal/server"
)

// Role is what a caller of the HTTP API may do.
type Role uint8

// The roles. Each includes those before it.
const (
	RoleNone     = Role(server.RoleNone)     // health checks and the console's static files
	RoleReader   = Role(server.RoleReader)   // every request that changes nothing, including all rows and records
	RoleOperator = Role(server.RoleOperator) // also pause, resume, stop, savepoints and posting records
)

// HandlerOptions configures [NewHandler]. With the zero value, only clients on a loopback address are served, as
// readers. They must also run as root or as the program's user. A reverse proxy on the same machine can be such a client,
// so set Authorize or tokens if you have one.
//
// On macOS and Windows, and as user 65534, the handler cannot identify a client's user. It then writes a token to the
// private file PIPELINE.token in engine.Options.DataDir, and requires that.
type HandlerOptions struct {
	// Authorize returns the role of a request, for a program that has its own authentication. If it is set, the token
	// files and AllowHosts are not used.
	Authorize func(*http.Request) Role
	// TokenFile holds the bearer tokens of operators and ReadTokenFile those of readers, one per line. They are reread
	// when they change. Serve the handler over TLS if you use them on a network.
	TokenFile, ReadTokenFile string
	// PostTokenFile holds the tokens that can only post records to the sources of package httpsource.
	PostTokenFile string
	// AllowLocalUsers makes all users of the machine readers. It cannot be combined with token files.
	AllowLocalUsers bool
	// AllowHosts are the host names that clients with a token may use, besides localhost and IP addresses.
	AllowHosts []string
	// Metrics, if not nil, is served at /metrics: pass the registry of engine.Options.Registerer. The handler adds the
	// metrics of the Go runtime and the process, so it cannot be prometheus.DefaultGatherer, which has them too.
	Metrics prometheus.Gatherer
	// Logger receives the handler's errors. Default: none.
	Logger hclog.Logger
}

// Handler serves the HTTP API (docs/reference/http.md) and the web console of a running pipeline.
type Handler struct {
	next  http.Handler
	close func()
}

// NewHandler returns the handler of a run. The caller closes it. To mount it below a path, strip the prefix:
//
//	mux.Handle("/pipeline/", http.StripPrefix("/pipeline", handler))
func NewHandler(h *engine.Handle, o HandlerOptions) (*Handler, error) {
	access := &server.Access{
		TokenFile: o.TokenFile, ReadTokenFile: o.ReadTokenFile, PostTokenFile: o.PostTokenFile,
		AllowLocalUsers: o.AllowLocalUsers, AllowHosts: o.AllowHosts,
	}
	if o.Authorize != nil {
		access.Authorize = func(r *http.Request) server.Role { return server.Role(o.Authorize(r)) }
	}
	next, closeHandler, err := backend.NewHandler(h, server.Config{Access: access, Metrics: o.Metrics, Logger: o.Logger})
	if err != nil {
		return nil, adapt(err)
	}
	return &Handler{next: next, close: closeHandler}, nil
}

// ServeHTTP implements [http.Handler].
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) { h.next.ServeHTTP(w, r) }

// Close ends the handler's event streams and background work, but not the run. Call it before http.Server.Shutdown,
// which would otherwise wait for those streams.
func (h *Handler) Close() { h.close() }
