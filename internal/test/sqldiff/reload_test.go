//go:build realsql && unix

package sqldiff

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/server"
)

// asDaemon is the variable that makes the test binary run the command in its arguments.
const asDaemon = "SQLDIFF_AS_DAEMON"

func TestMain(m *testing.M) {
	if os.Getenv(asDaemon) != "" {
		go reportUsage()
		daemon.Main()
	}
	os.Exit(m.Run())
}

// reportUsage answers each line of the standard input with the goroutines and the live heap. The process ends with the
// input, so that it cannot outlive the test.
func reportUsage() {
	for in := bufio.NewScanner(os.Stdin); in.Scan(); {
		runtime.GC()
		runtime.GC() // which empties the pools
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		fmt.Println(runtime.NumGoroutine(), m.HeapAlloc)
	}
	os.Exit(1)
}

// daemonIn runs the file p.sql of a directory in other processes, one at a time.
type daemonIn struct {
	t   *testing.T
	dir string

	cmd    *exec.Cmd
	in     io.Writer
	out    io.Reader
	log    bytes.Buffer // may be read when ended is closed
	ended  chan struct{}
	client *server.Client
}

func (d *daemonIn) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

func (d *daemonIn) save(text string) {
	d.must(os.WriteFile(filepath.Join(d.dir, "p.sql"), []byte(text), 0o600))
}

func (d *daemonIn) appendTo(file string, text []byte) {
	f, err := os.OpenFile(filepath.Join(d.dir, file), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	d.must(err)
	_, err = f.Write(text)
	d.must(errors.Join(err, f.Close()))
}

func (d *daemonIn) feed(step scripted.Step) {
	for _, table := range untimed {
		var lines []byte
		for _, r := range step.Records[batch.Partition{Source: table.name, Topic: table.name}] {
			lines = append(append(lines, r.Value...), '\n')
		}
		d.appendTo(table.name+".jsonl", lines)
	}
}

// start runs a version of the file, and reports whether it has become ready. Otherwise it has ended.
func (d *daemonIn) start(text string) bool {
	d.save(text)
	d.log.Reset()
	cmd := exec.Command(os.Args[0], "run", filepath.Join(d.dir, "p.sql"), "--data", d.dir, "--listen", "off")
	ended := make(chan struct{})
	cmd.Env, cmd.Stderr = append(os.Environ(), asDaemon+"=1"), &d.log
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	d.must(errors.Join(inErr, outErr, cmd.Start()))
	d.cmd, d.in, d.out, d.ended = cmd, in, out, ended
	go func() {
		defer close(ended)
		_ = cmd.Wait() // the log tells what came of it
	}()
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); {
		select {
		case <-ended:
			return false
		case <-time.After(10 * time.Millisecond):
		}
		client, err := server.Dial(filepath.Join(d.dir, "p"))
		if err != nil {
			continue
		}
		if st, err := client.Status(d.t.Context()); err == nil && st.Ready {
			d.client = client
			return true
		}
		client.Close()
	}
	d.kill()
	return false
}

func (d *daemonIn) kill() {
	_ = d.cmd.Process.Kill() // it may have ended
	<-d.ended
	if d.client != nil {
		d.client.Close()
	}
}

// fail ends the test with the log of the daemon.
func (d *daemonIn) fail(why any, text string) {
	d.t.Helper()
	d.kill()
	d.t.Fatalf("%v\n%s\n%s", why, text, &d.log)
}

func startDaemon(t *testing.T, dir, text string) *daemonIn {
	d := &daemonIn{t: t, dir: dir}
	d.feed(scripted.Step{})
	if !d.start(text) {
		d.fail("the first start has failed", text)
	}
	t.Cleanup(d.kill)
	return d
}

func untimedTables() string {
	text := "SET migration.auto = true;\n"
	for _, table := range untimed {
		text += table.definition() + " WITH (" + table.options() + ");\n"
	}
	return text
}

// forms give a query other rows with the same columns. The first removes its view, unless that has a sink: a sink that
// comes back needs a decision.
var forms = []string{"", "%s", "SELECT * FROM (%s) q WHERE c1 IS NOT NULL", "SELECT q.* FROM (%s) q, a WHERE a.id < 2"}

// edition is a version of a file. It has the index of a form for each generated view.
type edition struct {
	generated []view
	forms     []int
}

// steadyViews are in every edition. They would show a row of the stream that is lost or repeated.
var steadyViews = []view{{name: "events", query: "SELECT k, x, s FROM e"}, {name: "counts", query: "SELECT k, count(*) AS n FROM e GROUP BY k"}}

func (e edition) views() []view {
	views := slices.Clone(steadyViews)
	for i, v := range e.generated {
		if e.forms[i] > 0 || !v.sinkless {
			v.query = fmt.Sprintf(forms[max(e.forms[i], 1)], v.query)
			views = append(views, v)
		}
	}
	return views
}

func (e edition) text() string {
	text := untimedTables()
	for _, v := range e.views() {
		text += fmt.Sprintf("CREATE MATERIALIZED VIEW %s AS %s;\n", v.name, v.query)
		if !v.sinkless {
			text += fmt.Sprintf("CREATE TABLE of_%s WITH (connector = 'file', dir = 'of_%[1]s', changes.op = 'op') AS TABLE %[1]s;\n", v.name)
		}
	}
	return text
}

// edited returns an edition in which up to three views differ.
func (e edition) edited(r *rand.Rand) edition {
	e.forms = slices.Clone(e.forms)
	for range 1 + r.IntN(3) {
		e.forms[r.IntN(len(e.forms))] = r.IntN(len(forms))
	}
	return e
}

// The file is edited and reloaded while its tables change. The daemon is killed during a third of the reloads, and starts
// again with either version.
func TestReloads(t *testing.T) {
	t.Parallel()
	edits := 9
	if testenv.Full() {
		edits = 60
	}
	for seed := *first; seed < *first+max(*seeds, 1); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			pg := newOracle(t)
			r, dir := rand.New(rand.NewPCG(seed, 51)), t.TempDir()
			var now edition
			for len(now.generated) < 4 {
				if v := newViews(r, 1)[0]; !readsMore.MatchString(v.query) {
					v.name, v.sinkless = fmt.Sprint("v", len(now.generated)), len(now.generated)%2 == 1
					now.generated, now.forms = append(now.generated, v), append(now.forms, r.IntN(len(forms)))
				}
			}
			h, d := newHistory(r, 2*edits), startDaemon(t, dir, now.text())
			took := 100 * time.Millisecond // the last complete reload
			for i := range edits {
				next, killed := now.edited(r), r.IntN(3) == 0
				d.feed(h.steps[2*i])
				d.save(next.text())
				began, done, client := time.Now(), make(chan error, 1), d.client
				go func() {
					_, err := client.Reload(t.Context())
					done <- err
				}()
				time.Sleep(time.Duration(r.Float64() * float64(took)))
				d.feed(h.steps[2*i+1])
				if killed {
					d.kill()
					<-done
					versions := []edition{now, next}
					r.Shuffle(2, func(i, j int) { versions[i], versions[j] = versions[j], versions[i] })
					now = d.restart(versions[0], versions[1])
				} else if err := <-done; err != nil {
					d.fail(err, now.text()+"\n"+next.text())
				} else {
					now, took = next, min(time.Since(began), took*2)*9/10
				}
			}
			d.must(d.client.Stop(t.Context()))
			<-d.ended
			catchUp(t, now.text(), dir)
			compareStore(t, pg, dir, now.views(), h.content[len(h.content)-1])
		})
	}
}

// needsItsVersion is what a start says if a batch that was cut short has to be completed by the other version.
var needsItsVersion = regexp.MustCompile(`hasn't committed`)

// restart starts one version, or the other if it says so, and returns that which runs.
func (d *daemonIn) restart(one, other edition) edition {
	if d.start(one.text()) {
		return one
	}
	d.t.Log(d.log.String())
	if !needsItsVersion.Match(d.log.Bytes()) || !d.start(other.text()) {
		d.fail("the start after a kill has failed", one.text())
	}
	return other
}

// usage is what a daemon takes.
type usage struct{ goroutines, heap, disk int64 }

// usage returns the least of a few samples, because the store cleans up in the background.
func (d *daemonIn) usage() usage {
	least := d.sample()
	for range 4 {
		time.Sleep(100 * time.Millisecond)
		u := d.sample()
		least = usage{min(least.goroutines, u.goroutines), min(least.heap, u.heap), min(least.disk, u.disk)}
	}
	return least
}

func (d *daemonIn) sample() (u usage) {
	_, err := fmt.Fprintln(d.in)
	d.must(err)
	_, err = fmt.Fscanln(d.out, &u.goroutines, &u.heap)
	d.must(err)
	counted := map[uint64]bool{} // bases consist of hard links
	d.must(filepath.Walk(d.dir, func(_ string, info fs.FileInfo, err error) error {
		if err != nil {
			return nil //nolint:nilerr // the file has just been removed
		}
		if inode := info.Sys().(*syscall.Stat_t).Ino; !counted[inode] {
			counted[inode], u.disk = true, u.disk+info.Size()
		}
		return nil
	}))
	return u
}

// Every reload replaces a view of a megabyte with one of another name.
func TestReloadsLeaveNothingBehind(t *testing.T) {
	t.Parallel()
	const megabyte = 1 << 20
	r, dir := rand.New(rand.NewPCG(1, 51)), t.TempDir()
	var rows []byte
	for id := range 100 {
		var noise strings.Builder
		for noise.Len() < megabyte/100 {
			fmt.Fprintf(&noise, "%x", r.Uint64())
		}
		rows = fmt.Appendf(rows, "{\"id\":%d,\"s\":%q}\n", id, &noise)
	}
	(&daemonIn{t: t, dir: dir}).appendTo("big.jsonl", rows)
	tables := edition{}.text() + "CREATE TABLE big (id int PRIMARY KEY, s text) WITH (connector = 'file', paths = 'big.jsonl', format = 'json');\n"
	d, version := startDaemon(t, dir, tables), 0
	after := func(reloads int) usage {
		for range reloads {
			version++
			text := tables + fmt.Sprintf("CREATE MATERIALIZED VIEW v%d AS SELECT s, count(*) + %[1]d AS n FROM big GROUP BY s;", version)
			d.appendTo("big.jsonl", fmt.Appendf(nil, "{\"id\":-1,\"s\":\"%d\"}\n", version))
			d.save(text)
			if _, err := d.client.Reload(t.Context()); err != nil {
				d.fail(err, text)
			}
		}
		return d.usage()
	}
	reloads := 15
	if testenv.Full() {
		reloads = 200
	}
	before := after(8)
	// Deleted rows take space until the next compaction, but what leaks never shrinks.
	for now := after(reloads); ; now = after(3) {
		t.Logf("after 8 reloads %+v, and after %d %+v", before, version, now)
		if now.goroutines <= before.goroutines+5 && now.heap <= before.heap+2*megabyte && now.disk <= before.disk+8*megabyte {
			return
		}
		if version > reloads+70 {
			t.Fatal("the daemon has grown")
		}
	}
}
