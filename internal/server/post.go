package server

import (
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/posting"
)

// postBackend is a Backend that takes posted records.
type postBackend interface {
	Post(context.Context, posting.Request) (posting.Receipt, error)
}

// postTimeout limits the time to send a body, and then the time to store it.
const postTimeout = time.Minute

var refusalStatus = map[posting.Reason]int{
	posting.NoSource:    http.StatusNotFound,
	posting.OtherFormat: http.StatusUnsupportedMediaType,
	posting.Malformed:   http.StatusBadRequest,
	posting.TooLarge:    http.StatusRequestEntityTooLarge,
	posting.Busy:        http.StatusTooManyRequests,
}

// post serves POST /api/v1/sources/NAME. The right to post is not among the roles, because it includes no other.
func (s *Server) post(w http.ResponseWriter, r *http.Request) {
	if r.Context().Value(viaSocket{}) == nil {
		if err := s.guard.checkPoster(w, r); err != nil {
			s.fail(w, err)
			return
		}
	}
	w.Header().Set("Retry-After", "1") // it is removed below, unless a retry can help
	needs(s, s.takePost)(w, r)
}

func (s *Server) takePost(b postBackend, w http.ResponseWriter, r *http.Request) {
	// Not every ResponseWriter has deadlines.
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(postTimeout))
	var receipt posting.Receipt
	request, err := postOf(r)
	if err == nil {
		err = s.within(cost{limit: 2 * postTimeout}, w, r, func(ctx context.Context) (err error) {
			receipt, err = b.Post(ctx, request)
			return err
		})
	}
	if err == nil || batch.KindOf(err) == batch.Permanent {
		w.Header().Del("Retry-After")
	}
	switch refusal, isRefusal := errors.AsType[*posting.Refusal](err); {
	case isRefusal:
		s.fail(w, &statusError{refusalStatus[refusal.Reason], refusal.Err})
	case err != nil:
		s.fail(w, err)
	default:
		s.writeJSON(w, http.StatusOK, receipt)
	}
}

func postOf(r *http.Request) (posting.Request, error) {
	request := posting.Request{Source: r.PathValue("name"), Body: r.Body, Length: r.ContentLength, Key: r.Header.Get("Idempotency-Key")}
	switch mediaType, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); { // any other type leaves the format unstated
	case mediaType == "text/csv":
		request.Format = posting.CSV
	case strings.Contains(mediaType, "json"):
		request.Format = posting.JSON
	}
	switch encoding := strings.ToLower(r.Header.Get("Content-Encoding")); encoding {
	case "", "identity":
		return request, nil
	case "gzip", "x-gzip":
		body, err := gzip.NewReader(r.Body)
		if err != nil {
			return request, posting.Refuse(posting.Malformed, fmt.Errorf("the body is not in gzip: %w", err),
				"compress it, or remove the header Content-Encoding")
		}
		request.Body = body
		request.Length = 0
		return request, nil
	default:
		return request, posting.Refuse(posting.OtherFormat, fmt.Errorf("the Content-Encoding %q is not supported", encoding), "use gzip, or none")
	}
}

// checkPoster returns why a request may not post records, or nil. Operators may, and so may the holders of a token for
// posting. Without token files, only the process's own user may.
func (g *guard) checkPoster(w http.ResponseWriter, r *http.Request) error {
	token, isSent := bearer(r)
	if g.Authorize == nil && isSent && g.posters.accepts(token) {
		return nil
	}
	role := g.role(r)
	switch {
	case role == RoleOperator:
		return nil
	case role == RoleNone:
		if g.needsToken() {
			w.Header().Set("WWW-Authenticate", `Bearer realm="tridentd"`)
		}
		return g.refusal(r, role, RoleReader)
	case g.isLocal(r) && (g.ownTokenFile != "" || checkOwnUser(r) == nil): // the server's own token proves the user
		return nil
	}
	return refuse(http.StatusForbidden, "a reader cannot post records", "use a token from the daemon's --post-token-file")
}
