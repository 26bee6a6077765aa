package server

import (
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/tridentd/tridentd/internal/base/safetext"
	"github.com/tridentd/tridentd/internal/base/staleness"
)

const (
	// stalenessHeader has the staleness of a response's rows in seconds, or "unknown".
	stalenessHeader = "Tridentd-Staleness"
	// maxStalenessHeader makes a request fail instead of getting staler rows. "0" accepts any.
	maxStalenessHeader = "Tridentd-Max-Staleness"
)

// reportingStaleness wraps a handler that reads current rows. It enforces the request's maxStalenessHeader, and sets
// stalenessHeader and any warnings in the response.
func (s *Server) reportingStaleness(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		limit, err := stalenessLimit(r)
		if err != nil {
			s.fail(w, err)
			return
		}
		reader := &staleness.Reader{Limit: limit, Observe: func(m staleness.Measure) {
			seconds := string(staleness.Unknown)
			if m.Known {
				seconds = strconv.FormatFloat(m.Age.Seconds(), 'f', 3, 64)
			}
			w.Header().Set(stalenessHeader, seconds)
			if m.Condition() == staleness.Stale {
				w.Header().Add(WarningHeader, safetext.EscapeLine(m.String()))
			}
		}}
		reader.Warn = func(text string) { w.Header().Add(WarningHeader, safetext.EscapeLine(text)) }
		next(w, r.WithContext(staleness.NewContext(r.Context(), reader)))
	}
}

func stalenessLimit(r *http.Request) (time.Duration, error) {
	text := r.Header.Get(maxStalenessHeader)
	switch {
	case text != "":
	case r.Context().Value(viaSocket{}) != nil: // commands also read a pipeline that is not running at all
		return 0, nil
	default:
		return staleness.DefaultLimit, nil
	}
	limit, err := time.ParseDuration(text)
	if err != nil || limit < 0 {
		return 0, invalid(fmt.Errorf("%s: %q is not valid", maxStalenessHeader, text), "pass a duration such as 5s, or 0 for no limit")
	}
	return limit, nil
}
