package server

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// replica is a backend that verifies until it is canceled.
type replica struct {
	*fakeBackend
	verification Verification
	standingBy   bool
}

func (b *replica) StandingBy() bool              { return b.standingBy }
func (b *replica) Verification() Verification    { return b.verification }
func (b *replica) StartVerifying() Verification  { return b.enter("running") }
func (b *replica) CancelVerifying() Verification { return b.enter("canceled") }

func (b *replica) enter(state string) Verification {
	b.verification.State = state
	return b.verification
}

func TestAReaderCannotCancelAnOperatorsVerification(t *testing.T) {
	b := &replica{fakeBackend: newBackend()}
	s := start(t, Config{Backend: b, Listen: ListenOff, Access: withTokens(t)})
	for i, step := range []struct {
		method, token string
		code          int
		state         string
	}{
		{"POST", operatorToken, 202, "running"},
		{"DELETE", readerToken, 403, "running"},
		{"POST", readerToken, 202, "running"},
		{"DELETE", readerToken, 403, "running"},
		{"DELETE", operatorToken, 200, "canceled"},
		{"POST", readerToken, 202, "running"},
		{"DELETE", readerToken, 200, "canceled"},
		{"POST", readerToken, 202, "running"},
		{"POST", operatorToken, 202, "running"},
		{"DELETE", readerToken, 403, "running"},
	} {
		r, w := httptest.NewRequest(step.method, "http://localhost/api/v1/verify", http.NoBody), httptest.NewRecorder()
		r.Header.Set("Authorization", "Bearer "+step.token)
		s.Handler().ServeHTTP(w, r)
		if w.Code != step.code || b.verification.State != step.state {
			t.Fatalf("step %d: %d %s, and the verification is %s", i, w.Code, w.Body, b.verification.State)
		}
	}
}

func TestReadinessOfAReplica(t *testing.T) {
	for name, c := range map[string]struct {
		status     Status
		standingBy bool
		want       int
	}{
		"leader":                        {Status{Role: "leader"}, false, 200},
		"failed leader":                 {Status{Role: "leader", Failing: true}, false, 503},
		"stopping leader":               {Status{Role: "leader", Stopping: true}, false, 503},
		"standby":                       {Status{Role: "standby"}, true, 200},
		"failed standby":                {Status{Role: "standby", Failing: true}, true, 503},
		"standby that reaches no lock":  {Status{Role: "standby"}, false, 503},
		"pipeline that failed to start": {Status{Failing: true}, false, 503},
	} {
		b := &replica{fakeBackend: newBackend(), standingBy: c.standingBy}
		b.status.Store(&c.status)
		s := start(t, Config{Backend: b, Listen: ListenOff})
		if with, plain := ask(s, "GET /readyz?standby=ok").Code, ask(s, "GET /readyz").Code; with != c.want || plain != 503 {
			t.Errorf("%s: %d, and %d without the parameter", name, with, plain)
		}
	}
}

func TestAStandbyRefusesToResume(t *testing.T) {
	b := unpausable{fakeBackend: newBackend()}
	b.status.Store(&Status{Role: "standby"})
	s := start(t, Config{Backend: b, Listen: ListenOff, Access: withTokens(t)})
	if w := ask(s, "POST /api/v1/resume", token(operatorToken)...); !strings.Contains(w.Body.String(), "resume the leader") {
		t.Errorf("%d %s", w.Code, w.Body)
	}
}
