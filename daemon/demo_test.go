package daemon_test

import (
	"context"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/server"
)

func demoJob(t *testing.T) *e2e.Job {
	dir := t.TempDir()
	return &e2e.Job{
		T: t, Name: "demo", Dir: dir,
		File: filepath.Join(dir, "demo.yaml"), Data: filepath.Join(dir, "tridentd-data"),
	}
}

// startDemo runs the demo in the job's directory until the test ends, and returns its output.
func startDemo(j *e2e.Job, listen string, flags ...string) *e2e.LockedBuffer {
	var log e2e.LockedBuffer
	ctx, cancel := context.WithCancel(context.WithoutCancel(j.T.Context()))
	done := make(chan struct{})
	go func() {
		defer close(done)
		args := append([]string{"demo", "--dir", j.Dir, "--rate", "100", "--listen", listen}, flags...)
		if exit := daemon.Execute(ctx, args, &log, &log); exit != 0 || j.T.Failed() {
			j.T.Errorf("demo: exit %d\n%s", exit, log.String())
		}
	}()
	j.T.Cleanup(func() {
		cancel()
		<-done
	})
	return &log
}

func TestLagFindsTheDemosBroker(t *testing.T) {
	t.Parallel()
	j := demoJob(t)
	startDemo(j, "off")
	j.Await("a commit", func(st *server.Status) bool { return st.Committed > 0 })
	if text := e2e.FileContents(t, j.File)[""]; strings.Contains(text, ":9092") { // lag must not dial a broker that is not the test's
		t.Fatalf("the file names the default broker:\n%s", text)
	}
	if exit, out, errs := j.Command("lag"); exit != 0 || strings.Contains(out, "unknown") {
		t.Errorf("lag: exit %d\n%s%s", exit, out, errs)
	}
}

func TestDemoPrintsTheConsolesAddress(t *testing.T) {
	t.Parallel()
	j := demoJob(t)
	log := startDemo(j, "127.0.0.1:0")
	var printed []string
	address := regexp.MustCompile(`The console is at (\S+)\n`)
	j.Await("the address", func(*server.Status) bool {
		printed = address.FindStringSubmatch(log.String())
		return printed != nil
	})
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, printed[1], nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Accept", "text/html")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if page, err := io.ReadAll(resp.Body); err != nil || !strings.Contains(string(page), "assets/app.js") {
		t.Errorf("%s is not the console: %v\n%s", printed[1], err, page)
	}
}

func TestDemoRunsACluster(t *testing.T) {
	if testing.Short() {
		daemon.SetDemoSlots(2) // before t.Parallel, while no other test runs
	}
	t.Parallel()
	j := demoJob(t)
	log := startDemo(j, "off", "--workers", "2")
	var printed []string
	command := regexp.MustCompile(`tridentd status (.+)\n`)
	j.Eventually(func() bool {
		printed = command.FindStringSubmatch(log.String())
		return printed != nil
	})
	j.File, j.Data = printed[1], filepath.Join(filepath.Dir(printed[1]), "tridentd-data")
	j.Await("a commit and two workers", func(st *server.Status) bool {
		return e2e.AllSlotsReady(st) && len(st.Cluster.Workers) == 2 && st.Committed > 0
	})
}

func TestDemoResumesADirectoryWithOnlyPageViews(t *testing.T) {
	t.Parallel()
	j := demoJob(t)
	runViewsDemo(j, `{"user":"earlier","page":"/","ms":1,"n":7}`)

	startDemo(j, "off")
	j.Await("revenue and a rejected order", func(st *server.Status) bool {
		return len(st.Rejected) > 0 && len(j.Rows("revenue")) > 0
	})
	if got := j.Rows("by_user", "earlier"); !slices.Equal(got, []string{"earlier,1,7"}) {
		t.Errorf("the earlier view is counted as %q", got)
	}
}

// runViewsDemo leaves what the demo left when it had only the topic views: one record, which has been committed.
func runViewsDemo(j *e2e.Job, view string) {
	t := j.T
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.DataDir(filepath.Join(j.Dir, "kafka")),
		kfake.SeedTopics(4, "views"))
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Close()
	cl, err := kgo.NewClient(kgo.SeedBrokers(cluster.ListenAddrs()...))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "views", Value: []byte(view)}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(filepath.Join("testdata", "demo_views.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	const brokers = "${TRIDENTD_DEMO_BROKERS:-127.0.0.1:9092}"
	j.Put("demo.yaml", strings.Replace(string(text), brokers, cluster.ListenAddrs()[0], 1))
	j.Run(0)
}
