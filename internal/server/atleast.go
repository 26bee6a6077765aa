package server

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/staleness"
)

// A client may reach a standby or a worker that lags behind the process that answered its previous request. If the
// client sends the highest txid that it has seen, the request waits for that txid, so it never reads older data.

// waitsFirst reports whether a route must be wrapped in atLeast. The routes for queries are not, because they wait for
// the txid within their own timeout.
func waitsFirst(rt route) bool {
	path, reads := strings.CutPrefix(rt.pattern, "GET /api/v1/")
	return reads && rt.role == RoleReader && !strings.HasPrefix(path, "queries/") && !strings.HasPrefix(path, "sql")
}

// atLeast delays a request until the process has the txid that it asks for.
func (s *Server) atLeast(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		txid, timeout, err := waitOf(r, r.URL.Query())
		if err == nil {
			err = s.awaitTxid(w, r, txid, timeout)
		}
		if err != nil {
			s.fail(w, err)
			return
		}
		next(w, r.WithContext(staleness.WithAtLeast(r.Context(), txid)))
	}
}

func (s *Server) awaitTxid(w http.ResponseWriter, r *http.Request, txid batch.Txid, timeout time.Duration) error {
	b, running := s.backend.(interface {
		WaitFor(context.Context, batch.Txid) error
	})
	if txid == 0 || !running { // a process that has failed to start serves no data
		return nil
	}
	ctx, cancel := endingWith(r.Context(), s.closing)
	defer cancel()
	ctx, expire := context.WithTimeout(ctx, timeout)
	defer expire()
	extendWriteDeadline(w, timeout)
	if b.WaitFor(ctx, txid) == nil {
		return nil
	}
	return batch.NewError(batch.Transient, batch.CodeTimeout, "",
		fmt.Errorf("this process is at txid %d, and has not reached txid %d", s.backend.Status(r.Context()).Committed, txid),
		"retry, or raise the timeout; a restore from a savepoint can have undone that txid")
}
