package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"strings"
	"syscall"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/server"
)

// Pod is a process with the flags of the Helm chart, which is reached over TCP.
type Pod struct {
	*Process
	Job *Job
	URL string
}

var listeningAt = regexp.MustCompile(`listening: url=(\S+)`)

// Pod starts the job with --standby and --on-stop hold.
func (j *Job) Pod() *Pod {
	j.T.Helper()
	return j.Holding("--standby")
}

// Holding starts the job with --on-stop hold.
func (j *Job) Holding(flags ...string) *Pod {
	j.T.Helper()
	p := &Pod{Job: j, Process: j.Spawn(append([]string{"run", "--listen", "127.0.0.1:0", "--on-stop", "hold"}, flags...)...)}
	j.T.Cleanup(func() {
		if j.T.Failed() {
			j.T.Logf("the log of %s:\n%s", p.URL, p.Log.String())
		}
	})
	j.Eventually(func() bool { return listeningAt.MatchString(p.Log.String()) })
	p.URL = strings.TrimSuffix(listeningAt.FindStringSubmatch(p.Log.String())[1], "/")
	return p
}

// Get requests a path, and returns the status code and the body.
func (p *Pod) Get(path string) (status int, body string) {
	p.T.Helper()
	resp, err := http.Get(p.URL + path)
	if err != nil {
		p.T.Fatal(err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		p.T.Fatal(err)
	}
	return resp.StatusCode, string(b)
}

// Ready reports whether the readiness probe succeeds.
func (p *Pod) Ready() bool {
	status, _ := p.Get("/readyz?standby=ok")
	return status == http.StatusOK
}

// AwaitReady waits until the readiness probe succeeds.
func (p *Pod) AwaitReady() {
	p.T.Helper()
	p.Job.Eventually(p.Ready)
}

// Status requests the status.
func (p *Pod) Status() (st server.Status) {
	p.T.Helper()
	_, body := p.Get("/api/v1/status")
	if err := json.Unmarshal([]byte(body), &st); err != nil {
		p.T.Fatal(err)
	}
	return st
}

// AwaitStop waits for a permanent failure.
func (p *Pod) AwaitStop(code batch.Code) {
	p.T.Helper()
	p.Job.Eventually(func() bool { return strings.Contains(p.Log.String(), "staying up until shut down") })
	if st := p.Status(); !st.Failing || st.LastError.Code != code || p.Ready() {
		p.T.Fatalf("want it unready with %s, but the status is %+v, %+v", code, st, st.LastError)
	}
}

// AwaitRows waits until the API has these rows of the state counts, each as "value,n".
func (p *Pod) AwaitRows(want ...string) {
	p.T.Helper()
	p.Job.Eventually(func() bool {
		var rows []struct {
			Value any
			N     int
		}
		_, body := p.Get("/api/v1/states/counts")
		var got []string
		if json.Unmarshal([]byte(body), &rows) == nil {
			for _, r := range rows {
				got = append(got, fmt.Sprint(r.Value, ",", r.N))
			}
		}
		return Lines(got...) == Lines(want...)
	})
}

// Terminate sends SIGTERM, and checks the exit code.
func (p *Pod) Terminate(want int) {
	p.T.Helper()
	p.Signal(syscall.SIGTERM)
	if code := p.Exit(StopLimit); code != want {
		p.T.Errorf("exit %d, want %d", code, want)
	}
}

// CheckRollout changes a CountingFile whose ledger is on a server, while an earlier version runs.
func CheckRollout(j *Job) {
	t := j.T
	j.Put("in.txt", "a\nb\n")
	leader := j.Replica().Pod()
	leader.AwaitRows("a,1", "b,1")
	text, err := os.ReadFile(j.File)
	if err != nil {
		t.Fatal(err)
	}
	earlier := NewJob(t, nil, string(text))

	j.Replace("steps:", "steps:\n      - filter: value != \"a\"")
	refused := j.Replica().Pod()
	j.Eventually(func() bool {
		if refused.Ready() {
			t.Fatal("a pipeline that cannot take over is ready")
		}
		return refused.Status().Failing
	})
	refused.AwaitStop(batch.CodePlanChanged)
	j.AppendLine("a")
	refused.AwaitRows("a,2", "b,1") // the leader continues, and a process that is held follows the journal

	j.Add("migration: {name: without-a, rebuild: counts}")
	next := j.Replica().Pod()
	next.AwaitReady()
	next.AwaitRows("a,2", "b,1")
	leader.Terminate(0)
	next.AwaitRows("b,1")
	earlier.FailsWith(batch.CodePlanChanged, earlier.RunArgs("--standby")...)

	next.Terminate(0)
	j.AppendLine("b")
	last := j.Replica()
	last.ResumesWith("b,2")
	refused.AwaitRows("b,2")
	refused.Terminate(4)
	if did := last.Migrations(); len(did) != 1 {
		t.Errorf("the migrations are %q", did)
	}
}
