package command

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/server"
)

func TestWaitsOfAnEarlierReleaseAreNoError(t *testing.T) {
	for status, isReported := range map[int]bool{http.StatusNotFound: false, http.StatusBadGateway: true} {
		daemon := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			http.Error(w, http.StatusText(status), status)
		}))
		t.Cleanup(daemon.Close)
		client, err := server.Connect(daemon.URL, "", nil)
		if err != nil {
			t.Fatal(err)
		}
		waits, unread := client.Waits(t.Context())
		var out strings.Builder
		printWaits(&out, nil, waits, unread)
		if (out.Len() > 0) != isReported {
			t.Errorf("after the status %d, the output is %q", status, out.String())
		}
	}
}
