package httpsink

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
)

func TestErrorsLeaveOutSecretsThatTheResponseEchoes(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(http.StatusNotFound)
		_, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
		fmt.Fprintln(w, "Cannot POST", r.URL, url.QueryEscape(r.URL.Path), r.URL.Query().Get("key"), token)
		fmt.Fprint(w, strings.Repeat("x", shownBytes-130), strings.Repeat(r.URL.Path, 10)) // one is cut off
	}))
	defer s.Close()
	k, err := New(Config{
		Pipeline: "p", Sink: "out", URL: s.URL + "/hook/s3cr3t-path?key=s3cr3t-key",
		Headers: map[string]string{"Authorization": "Bearer s3cr3t-token"},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer k.Close(t.Context())
	if _, err := k.Claim(t.Context(), 1); err != nil {
		t.Fatal(err)
	}
	got := fmt.Sprint(send(t, k, batchOf(t, JSON[int](s.URL), 1, 1)))
	if !strings.Contains(got, "404 Not Found: Cannot POST ***") || strings.Contains(got, "s3") {
		t.Error(got)
	}
}
