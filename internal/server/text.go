package server

import (
	"net/http"

	"github.com/tridentd/tridentd/internal/base/keytext"
)

// A request for rows can have the parameter text=true. Values that have SQL types are then sent as psql shows them.

// textWriter is the TextWriter of package internal/runtime/query.
type textWriter interface {
	WantsText() bool
	TextFollows(sqlTypes []string)
}

// textRequest implements textWriter for the writers of responses.
type textRequest struct {
	wanted bool
	// SQLTypes has the type of each column if the values are text.
	SQLTypes []string `json:"sql_types,omitempty"`
}

func (t *textRequest) WantsText() bool               { return t.wanted }
func (t *textRequest) TextFollows(sqlTypes []string) { t.SQLTypes = sqlTypes }

func (p *params) wantsText() bool { return p.choice("text", "true", "false") == "true" }

// spelling returns how a lookup spells its keys.
func (p *params) spelling() keytext.Spelling {
	return keytext.Spelling(p.choice("spelling", string(keytext.Shown), string(keytext.Printed)))
}

// askForText adds the parameter to a request whose rows go to w, if w wants text.
func askForText(req *http.Request, w RowWriter) {
	if t, ok := w.(textWriter); ok && t.WantsText() {
		q := req.URL.Query()
		q.Set("text", "true")
		req.URL.RawQuery = q.Encode()
	}
}
