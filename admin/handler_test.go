package admin_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/admin"
	"github.com/tridentd/tridentd/batch"
)

func TestHandlerServesBelowAPrefixByRole(t *testing.T) {
	s := newService(t)
	h, _ := s.start(s.counting(), "total", 3)
	_, err := admin.NewHandler(h, admin.HandlerOptions{AllowHosts: []string{"example.com"}})
	s.fails(err, batch.CodeConfiguration, "HandlerOptions.TokenFile")

	roles := map[string]admin.Role{"reader": admin.RoleReader, "operator": admin.RoleOperator}
	own, err := admin.NewHandler(h, admin.HandlerOptions{
		Authorize: func(r *http.Request) admin.Role { return roles[r.Header.Get("User")] },
	})
	s.must(err)
	defer own.Close()
	plain, err := admin.NewHandler(h, admin.HandlerOptions{})
	s.must(err)
	defer plain.Close()
	mux := http.NewServeMux()
	mux.Handle("/own/", http.StripPrefix("/own", own))
	mux.Handle("/plain/", http.StripPrefix("/plain", plain))

	for _, c := range []struct {
		user, method, path string
		allowed            bool
		body               string
	}{
		{"", "GET", "/own/", true, "<html"},
		{"", "GET", "/own/api/v1/states/total/rows", false, ""},
		{"reader", "GET", "/own/api/v1/states/total/rows", true, `"all"`},
		{"reader", "POST", "/own/api/v1/savepoints", false, ""},
		{"operator", "POST", "/own/api/v1/savepoints", true, "txid-"},
		{"operator", "GET", "/plain/api/v1/status", false, ""}, // the request is not from a loopback address
	} {
		r, w := httptest.NewRequest(c.method, c.path, nil), httptest.NewRecorder()
		r.Header.Set("User", c.user)
		if strings.HasSuffix(c.path, "/") {
			r.Header.Set("Accept", "text/html")
		}
		mux.ServeHTTP(w, r)
		refused := w.Code == http.StatusUnauthorized || w.Code == http.StatusForbidden
		if refused == c.allowed || !strings.Contains(w.Body.String(), c.body) {
			t.Errorf("%+v: status %d, %s", c, w.Code, w.Body)
		}
	}
}
