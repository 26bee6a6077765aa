package pgserve

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	api "github.com/tridentd/tridentd/internal/server"
)

// dialerOf returns a dialer whose sockets belong to a user.
func dialerOf(uid int) *net.Dialer {
	return &net.Dialer{Control: func(_, _ string, c syscall.RawConn) (err error) {
		if failed := c.Control(func(fd uintptr) { err = syscall.Fchown(int(fd), uid, -1) }); failed != nil {
			return failed
		}
		return err
	}}
}

// getAs returns the status of a response, and its body.
func (w *world) getAs(uid int, url string) (int, string) {
	client := &http.Client{Transport: &http.Transport{DialContext: dialerOf(uid).DialContext, DisableKeepAlives: true}}
	resp := must(client.Do(must(http.NewRequestWithContext(w.Context(), http.MethodGet, url, http.NoBody))))
	defer resp.Body.Close()
	return resp.StatusCode, string(must(io.ReadAll(resp.Body)))
}

func (w *world) logInAs(uid int, addr string) error {
	cfg := must(pgconn.ParseConfig("postgres://any@" + addr + "/shop?sslmode=disable"))
	cfg.DialFunc = dialerOf(uid).DialContext
	conn, err := pgconn.ConnectConfig(w.Context(), cfg)
	if err != nil {
		return err
	}
	return conn.Close(w.Context())
}

func TestOtherLocalUsersNeedTheFlag(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can give a socket to another user")
	}
	const other, remedy = 4321, "--allow-local-users"
	w := newWorld(t)
	for _, allowed := range []bool{false, true} {
		s := w.start(api.Config{Listen: "127.0.0.1:0", PostgresListen: "127.0.0.1:0", Access: &api.Access{AllowLocalUsers: allowed}})
		embedded := httptest.NewServer(s.Handler())
		t.Cleanup(embedded.Close)
		for uid, admitted := range map[int]bool{0: true, other: allowed} {
			err := w.logInAs(uid, s.PostgresAddr())
			if (err == nil) != admitted || err != nil && !strings.Contains(err.Error(), remedy) {
				t.Errorf("user %d logs in with the flag %t: %v", uid, allowed, err)
			}
			for _, url := range []string{s.URL(), embedded.URL} {
				status, body := w.getAs(uid, url+"/api/v1/states")
				isRefusal := status == http.StatusForbidden && strings.Contains(body, "user 4321")
				if admitted && status != http.StatusOK || !admitted && !isRefusal {
					t.Errorf("user %d reads with the flag %t: %d %s", uid, allowed, status, body)
				}
				for _, path := range []string{"/healthz", "/metrics"} {
					if status, body := w.getAs(uid, url+path); status != http.StatusOK {
						t.Errorf("user %d gets %s: %d %s", uid, path, status, body)
					}
				}
			}
		}
	}
}
