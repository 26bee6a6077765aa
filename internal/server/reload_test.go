package server

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

type reloading struct {
	*fakeBackend
	reloads int
}

func (*reloading) File() *FileStatus { return nil }

func (b *reloading) Reload(context.Context) (Reload, error) {
	b.reloads++
	return Reload{}, nil
}

func TestAReloadTakesNothingFromItsRequest(t *testing.T) {
	b := &reloading{fakeBackend: newBackend()}
	s := start(t, Config{Backend: b, Listen: ListenOff, Access: withTokens(t)})
	for _, c := range []struct {
		token, query, body string
		want               int
	}{
		{readerToken, "", "", http.StatusForbidden},
		{operatorToken, "?file=other.sql", "", http.StatusBadRequest},
		{operatorToken, "", "CREATE VIEW v AS SELECT 1", http.StatusBadRequest},
		{operatorToken, "", "", http.StatusOK},
	} {
		r := httptest.NewRequest(http.MethodPost, "http://localhost/api/v1/reload"+c.query, strings.NewReader(c.body))
		r.Header.Set("Authorization", "Bearer "+c.token)
		w := httptest.NewRecorder()
		s.Handler().ServeHTTP(w, r)
		if w.Code != c.want {
			t.Errorf("%+v: %d %s", c, w.Code, w.Body)
		}
	}
	if b.reloads != 1 {
		t.Errorf("%d reloads", b.reloads)
	}
}
