//go:build realzk

package kafka_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

// TestDoctorZooKeeperForKafka: ZooKeeper's address is given for a broker's.
func TestDoctorZooKeeperForKafka(t *testing.T) {
	t.Parallel()
	z := testenv.ZooKeeper(t)
	w := &groupWorld{t: t, pipeline: "words", dir: t.TempDir()}
	w.file, w.data = filepath.Join(w.dir, "words.yaml"), filepath.Join(w.dir, "data")
	w.write(fmt.Sprintf(`pipeline: words
sources:
  lines:
    kafka: {brokers: [%q], topics: [lines]}
    decode: string
streams:
  counts:
    from: lines
    steps:
      - group_by: [value]
      - aggregate: {n: count()}
`, z.Servers()[0]))
	w.finds(w.doctor(1), "error", "kafka "+z.Servers()[0], "not_kafka", "ZooKeeper answers")
}

// TestDoctorRecord follows what ZooKeeper's record says beside the store.
func TestDoctorRecord(t *testing.T) {
	t.Parallel()
	z := testenv.ZooKeeper(t)
	root := z.Chroot(t, "doctor")
	w := &groupWorld{t: t, pipeline: "words", dir: t.TempDir()}
	w.file, w.data = filepath.Join(w.dir, "words.yaml"), filepath.Join(w.dir, "data")
	input := filepath.Join(w.dir, "in.txt")
	write := func(text string) {
		t.Helper()
		if err := os.WriteFile(input, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("a\n")
	w.write(fmt.Sprintf(`pipeline: words
zookeeper: {servers: %q, chroot: %s, update_interval: 0s, session_timeout: 40s, connect_timeout: 1m, call_timeout: 1m}
sources:
  lines:
    file: {paths: [in.txt]}
    decode: string
streams:
  counts:
    from: lines
    steps:
      - group_by: [value]
      - aggregate: {n: count()}
`, z.Addr, root))
	const record = "zookeeper record"
	w.finds(w.doctor(0), "ok", record, "", "nothing yet")
	w.run(0)
	w.finds(w.doctor(0), "ok", record, "", "says txid 1, as the store")

	conn := z.Conn(t)
	base := root + "/trident/words/"
	nodes := []string{"record", "sources/lines/0000"}
	get := func() (all []string) {
		t.Helper()
		for _, name := range nodes {
			data, _, err := conn.Get(base + name)
			if err != nil {
				t.Fatal(err)
			}
			all = append(all, string(data))
		}
		return all
	}
	set := func(all ...string) {
		t.Helper()
		for i, data := range all {
			if _, err := conn.Set(base+nodes[i], []byte(data), -1); err != nil {
				t.Fatal(err)
			}
		}
	}
	old := get()
	copied := filepath.Join(w.dir, "copy")
	if err := os.CopyFS(copied, os.DirFS(w.data)); err != nil {
		t.Fatal(err)
	}
	write("a\nb\n")
	w.run(0)
	newer := get()
	set(old...)
	w.finds(w.doctor(0), "ok", record, "", "says txid 1, the store is at 2: the next run updates it")
	set(newer...)
	has := w.data
	w.data = copied // a store from before the second batch
	w.finds(w.doctor(1), "error", record, "record_ahead", "the store is at txid 1")
	w.data = filepath.Join(w.dir, "empty")
	w.finds(w.doctor(1), "error", record, "store_missing", "up to txid 2")
	w.data = has
	set("{oops")
	w.finds(w.doctor(0), "warn", record, "record_garbled", "the next run overwrites it")
	w.data = filepath.Join(w.dir, "empty")
	w.finds(w.doctor(1), "error", record, "record_garbled", "")
	children, _, err := conn.Children(root + "/trident/words")
	slices.Sort(children)
	if err != nil || !slices.Equal(children, []string{"record", "sources"}) {
		t.Errorf("doctor leaves %q, %v", children, err)
	}
	if all := get(); all[0] != "{oops" || all[1] != newer[1] {
		t.Errorf("doctor wrote the record: %q", all)
	}
}

// TestDoctorWithoutAZooKeeperServer: one server is gone, and the other takes connections and never answers.
func TestDoctorWithoutAZooKeeperServer(t *testing.T) {
	t.Parallel()
	gone, hung := testenv.Listen(t), testenv.Listen(t)
	gone.Close()
	defer hung.Close()
	w := &groupWorld{t: t, pipeline: "words", dir: t.TempDir()}
	w.file, w.data = filepath.Join(w.dir, "words.yaml"), filepath.Join(w.dir, "data")
	w.write(fmt.Sprintf(`pipeline: words
zookeeper: {servers: %q}
sources:
  lines:
    generate: {kind: words, count: 10}
streams:
  total:
    from: lines
    steps:
      - aggregate: {n: count()}
`, gone.Addr().String()+","+hung.Addr().String()))
	all := w.doctor(1)
	w.finds(all, "error", "zookeeper "+gone.Addr().String(), "zk_refused", "")
	w.finds(all, "error", "zookeeper "+hung.Addr().String(), "zk_no_answer", "")
}
