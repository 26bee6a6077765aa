//go:build crash

package delivery_test

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/parquet-go/parquet-go"

	"github.com/tridentd/tridentd/connect/blob/s3test"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/sink/filesink"
)

// TestKillWithFormsOfFiles writes the lines of a file to CSV, to Parquet in four folders, and to JSON lines in a bucket, in a process that is
// killed by SIGKILL again and again. Each line must be in one file of each form, once, and no file may be other than one of a run that nobody
// disturbs, the manifests included.
func TestKillWithFormsOfFiles(t *testing.T) { killWithFiles(t, "commit_every: 0s, ") }

// TestKillWithRolledFiles does the same with files that some batches share.
func TestKillWithRolledFiles(t *testing.T) { killWithFiles(t, "roll: {size: 16KiB, every: 24h}, ") }

func killWithFiles(t *testing.T, roll string) {
	records, kills := 10_000, 12
	if testenv.Full() {
		records, kills = 120_000, 200
	}
	dir := t.TempDir()
	server := s3test.New(t)
	file := filepath.Join(dir, "files.yaml")
	def := `pipeline: files
batch:
  max_records: 100
sources:
  in:
    file: {paths: [in.jsonl]}
    decode: json
    types: {n: int}
streams:
  odd:
    from: in
    steps:
      - filter: n % 2 == 1
      - set:
          at: timestamp_ms(n % 8 * 3600000)
          half: decimal(n) * decimal("0.5")
sinks:
  rows: {from: odd, fields: [n, at, half], encode: csv, file: {dir: csv, compression: gzip}}
  hours: {from: odd, fields: [n, at, half], encode: parquet, file: {dir: parquet, by: {field: at, unit: hour}, compression: zstd}}
  objects: {from: odd, fields: [n, at, half], file: {dir: "BUCKET"}}
`
	def = strings.ReplaceAll(def, "file: {dir:", "file: {"+roll+"dir:")
	write(t, file, strings.Replace(def, "BUCKET", server.Place(s3test.Bucket, "killed"), 1))
	var in bytes.Buffer
	for i := range records {
		fmt.Fprintf(&in, "{\"n\":%d}\n", i)
	}
	write(t, filepath.Join(dir, "in.jsonl"), in.String())

	data := filepath.Join(dir, "data")
	store := filepath.Join(data, "files")
	running := runKilled(t, file, data, store, kills, records/100, 20261203)
	replayed := verified(t, file, data)

	killed := filesOf(t, dir, server, "killed/")
	csvs, parquets, objects := map[int]int{}, map[int]int{}, map[int]int{}
	for name, b := range killed {
		switch form, name, _ := strings.Cut(name, "/"); {
		case strings.HasPrefix(name, filesink.ManifestDir+"/"):
		case form == "csv":
			countCSV(t, b, csvs)
		case form == "parquet":
			countParquet(t, name, b, parquets)
		default:
			countLines(t, b, objects)
		}
	}
	checkManifests(t, killed)
	for form, seen := range map[string]map[int]int{"CSV": csvs, "Parquet": parquets, "objects": objects} {
		for n := 1; n < records; n += 2 {
			if seen[n] != 1 {
				t.Errorf("%s: record %d is there %d times", form, n, seen[n])
			}
		}
		if len(seen) != records/2 {
			t.Errorf("%s: %d records, want %d", form, len(seen), records/2)
		}
	}

	// Undisturbed, and elsewhere: the batches are cut alike, so the files are the same, byte for byte.
	elsewhere := filepath.Join(dir, "elsewhere")
	file = filepath.Join(elsewhere, "files.yaml")
	if err := os.Mkdir(elsewhere, 0o700); err != nil {
		t.Fatal(err)
	}
	write(t, file, strings.Replace(def, "BUCKET", server.Place(s3test.Bucket, "undisturbed"), 1))
	write(t, filepath.Join(elsewhere, "in.jsonl"), in.String())
	toTheEnd(t, file, filepath.Join(elsewhere, "data"))
	undisturbed := filesOf(t, elsewhere, server, "undisturbed/")
	for name, b := range undisturbed {
		if got, ok := killed[name]; !ok || !bytes.Equal(got, b) {
			t.Errorf("%s: there: %v, and it isn't what an undisturbed run writes", name, ok)
		}
	}
	if len(undisturbed) != len(killed) {
		t.Errorf("%d files, an undisturbed run writes %d", len(killed), len(undisturbed))
	}
	t.Logf("%d records, %d kills, %d of them after a commit, %d files: %s", records, kills, running, len(killed), replayed)
}

// filesOf reads all that readers see: csv/…, parquet/… in dir, and objects/… below a prefix of the bucket.
func filesOf(t *testing.T, dir string, server *s3test.Server, prefix string) map[string][]byte {
	t.Helper()
	all := map[string][]byte{}
	for _, form := range []string{"csv", "parquet"} {
		for name, b := range filesBelow(t, filepath.Join(dir, form)) {
			all[form+"/"+name] = b
		}
	}
	for key, b := range server.Objects() {
		if name, ok := strings.CutPrefix(key, prefix); ok && !strings.HasPrefix(name, ".tridentd/") {
			all["objects/"+name] = b
		}
	}
	return all
}

// checkManifests holds the entries of the manifests against the files: each is listed once, as it is.
func checkManifests(t *testing.T, files map[string][]byte) {
	t.Helper()
	listed := map[string]bool{}
	for name, b := range files {
		form, name, _ := strings.Cut(name, "/")
		if !strings.HasPrefix(name, filesink.ManifestDir+"/") || strings.Contains(name, "/pages/") {
			continue
		}
		for line := range bytes.Lines(b) {
			var f filesink.File
			if err := json.Unmarshal(line, &f); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			at := form + "/" + f.File
			if content, ok := files[at]; !ok || listed[at] || f.Bytes != int64(len(content)) || f.SHA256 != fmt.Sprintf("%x", sha256.Sum256(content)) {
				t.Errorf("%s lists %+v: there: %v, listed before: %v, %d bytes", name, f, ok, listed[at], len(content))
			}
			listed[at] = true
		}
	}
	for name := range files {
		if !strings.Contains(name, "/"+filesink.ManifestDir+"/") && !listed[name] {
			t.Errorf("no manifest lists %s", name)
		}
	}
}

func countLines(t *testing.T, b []byte, seen map[int]int) {
	t.Helper()
	for line := range bytes.Lines(b) {
		var v struct{ N int }
		if err := json.Unmarshal(line, &v); err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		seen[v.N]++
	}
}

// filesBelow reads all files of a folder that readers see.
func filesBelow(t *testing.T, dir string) map[string][]byte {
	t.Helper()
	all := map[string][]byte{}
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.Name() == ".tridentd":
			return filepath.SkipDir
		case d.IsDir():
			return nil
		}
		rel, err := filepath.Rel(dir, path)
		if err != nil {
			return err
		}
		all[filepath.ToSlash(rel)], err = os.ReadFile(path)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func countCSV(t *testing.T, b []byte, seen map[int]int) {
	t.Helper()
	z, err := gzip.NewReader(bytes.NewReader(b))
	if err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(z)
	if err != nil {
		t.Fatal(err)
	}
	rows, err := csv.NewReader(bytes.NewReader(text)).ReadAll()
	if err != nil {
		t.Fatal(err)
	}
	if strings.Join(rows[0], ",") != "n,at,half" {
		t.Fatalf("the header is %q", rows[0])
	}
	for _, r := range rows[1:] {
		n, err := strconv.Atoi(r[0])
		if err != nil || r[2] != fmt.Sprintf("%d.5", n/2) {
			t.Fatalf("row %q: %v", r, err)
		}
		seen[n]++
	}
}

func countParquet(t *testing.T, name string, b []byte, seen map[int]int) {
	t.Helper()
	type row struct {
		N  int64     `parquet:"n"`
		At time.Time `parquet:"at,timestamp(microsecond)"`
	}
	rows, err := parquet.Read[row](bytes.NewReader(b), int64(len(b)))
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	for _, r := range rows {
		if folder := fmt.Sprintf("day=1970-01-01/hour=%02d/", r.N%8); !strings.HasPrefix(name, folder) || r.At.UTC().Hour() != int(r.N%8) {
			t.Fatalf("%s: row %+v isn't of that folder", name, r)
		}
		seen[int(r.N)]++
	}
}
