package server

import "net/http"

// WarningHeader is the response header with a warning about the rows that were read. It occurs once for each warning.
const WarningHeader = "Tridentd-Warning"

// Warner is a RowWriter that also receives the warnings about its rows, such as that their state has been removed from
// the pipeline and is no longer updated.
type Warner interface {
	// Warn is called before Begin, once for each warning.
	Warn(text string)
}

// Warn implements Warner.
func (s *stream) Warn(text string) { s.w.Header().Add(WarningHeader, text) }

// Warn implements Warner.
func (p *sqlPage) Warn(text string) { p.Warnings = append(p.Warnings, text) }

// readResponse passes the warnings and the rows of a response to w.
func readResponse(resp *http.Response, w RowWriter) error {
	if warner, ok := w.(Warner); ok {
		for _, text := range resp.Header.Values(WarningHeader) {
			warner.Warn(text)
		}
	}
	return readRows(resp.Body, w)
}
