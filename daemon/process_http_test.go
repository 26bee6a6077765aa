//go:build realzk || realsql

package daemon_test

import (
	"encoding/json"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/tridentd/tridentd/server"
)

var listening = regexp.MustCompile(`url=(http://127\.0\.0\.1:\d+)`)

// url is where a process serves HTTP.
func (p *process) url() string {
	p.t.Helper()
	for deadline := time.Now().Add(patience); ; time.Sleep(10 * time.Millisecond) {
		if m := listening.FindStringSubmatch(p.errs.String()); m != nil {
			return m[1]
		}
		if time.Now().After(deadline) {
			p.t.Fatalf("it doesn't say where it listens\n%s", p.errs.String())
		}
	}
}

func (p *process) get(path string) (int, string) {
	p.t.Helper()
	req, err := http.NewRequestWithContext(p.t.Context(), http.MethodGet, p.url()+path, http.NoBody)
	if err != nil {
		p.t.Fatal(err)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		p.t.Fatalf("%s: %v\n%s", path, err, p.errs.String())
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		p.t.Fatal(err)
	}
	return resp.StatusCode, string(body)
}

func (p *process) state() (st server.Status) {
	p.t.Helper()
	_, body := p.get("/api/v1/status")
	if err := json.Unmarshal([]byte(body), &st); err != nil {
		p.t.Fatalf("%s: %v", body, err)
	}
	return st
}

// becomes waits until a process's status is as wanted, and returns it with how long that took.
func (p *process) becomes(what string, ok func(st *server.Status) bool) (server.Status, time.Duration) {
	p.t.Helper()
	began := time.Now()
	for {
		st := p.state()
		if ok(&st) {
			return st, time.Since(began)
		}
		if time.Since(began) > patience {
			p.t.Fatalf("not within %s: %s; status %+v\n%s", patience, what, st, p.errs.String())
		}
		select {
		case <-p.done:
			p.t.Fatalf("ended before: %s\n%s", what, p.errs.String())
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// gauge is a metric of a process.
func (p *process) gauge(name string) float64 {
	p.t.Helper()
	_, body := p.get("/metrics")
	for line := range strings.Lines(body) {
		if f := strings.Fields(line); len(f) == 2 && strings.SplitN(f[0], "{", 2)[0] == name {
			v, err := strconv.ParseFloat(f[1], 64)
			if err != nil {
				p.t.Fatal(err)
			}
			return v
		}
	}
	p.t.Fatalf("no metric %s in\n%s", name, body)
	return 0
}
