package blob_test

import (
	"bytes"
	"errors"
	"flag"
	"io"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/bucket"
	"github.com/tridentd/tridentd/connect/blob"
	"github.com/tridentd/tridentd/connect/blob/s3test"
)

var server = flag.String("bucket", "", "URL of an empty bucket to test in place of the mock servers")

// eachScheme calls f for each scheme with two clients of one empty bucket: this module's driver and gocloud.dev's.
func eachScheme(t *testing.T, params string, f func(t *testing.T, ours, theirs bucket.Copier)) {
	urls := map[string]func(t *testing.T) string{
		"s3":     func(t *testing.T) string { return s3test.New(t).Place(s3test.Bucket, "") },
		"azblob": func(t *testing.T) string { return newAzure(t).url(container) },
		"file": func(t *testing.T) string {
			return "file://" + filepath.ToSlash(t.TempDir()) + "?metadata=&no_tmp_dir=true"
		},
	}
	if *server != "" {
		urls = map[string]func(t *testing.T) string{"server": func(*testing.T) string { return *server }}
	}
	for scheme, where := range urls {
		t.Run(scheme, func(t *testing.T) {
			ours, theirs := openBoth(t, where(t)+params)
			f(t, ours, theirs)
			for _, key := range keysOf(t, ours, "") {
				check(t, ours.Delete(t.Context(), key))
			}
			if left := keysOf(t, theirs, ""); len(left) > 0 {
				t.Errorf("not deleted: %q", left)
			}
		})
	}
}

func openBoth(t *testing.T, where string) (ours, theirs bucket.Copier) {
	t.Helper()
	u, err := url.Parse(where)
	check(t, err)
	a, _, err := bucket.Open(t.Context(), where)
	check(t, err)
	var b bucket.Bucket
	if u.Scheme == "file" { // the path is the directory, not a prefix
		b = blob.Of(opened(t, where), "file")
	} else {
		b, _, err = blob.Open(t.Context(), u)
		check(t, err)
		t.Cleanup(func() { check(t, b.Close()) })
	}
	t.Cleanup(func() { check(t, a.Close()) })
	return a.(bucket.Copier), b.(bucket.Copier)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func keysOf(t *testing.T, b bucket.Bucket, prefix string) (keys []string) {
	t.Helper()
	objects, err := b.Objects(t.Context(), prefix)
	check(t, err)
	for _, o := range objects {
		keys = append(keys, o.Key)
		if o.Written.IsZero() || o.Size != int64(len(contentOf(t, b, o.Key))) {
			t.Errorf("listed as %+v", o)
		}
	}
	return keys
}

func contentOf(t *testing.T, b bucket.Bucket, key string) []byte {
	t.Helper()
	r, err := b.Open(t.Context(), key)
	check(t, err)
	defer r.Close()
	content, err := io.ReadAll(r)
	check(t, err)
	return content
}

// TestDriversShareKeysWithGocloud checks the stored format: each client finds what the other one wrote.
func TestDriversShareKeysWithGocloud(t *testing.T) {
	keys := []string{"a b+c", "a-b/x", "a/day=2026-01-31/x", "a/x", "dots../x", "tab\there", "x__0x41__y", "é#?%\""}
	if !strings.HasPrefix(*server, "s3:") { // SeaweedFS stores a backslash as a slash
		keys = append(keys, `ü\`)
	}
	for _, params := range []string{"", "&prefix=root/"} {
		eachScheme(t, params, func(t *testing.T, ours, theirs bucket.Copier) {
			for side, pair := range map[string][2]bucket.Copier{"ours/": {ours, theirs}, "theirs/": {theirs, ours}} {
				writer, reader := pair[0], pair[1]
				var want []string
				for _, key := range keys {
					check(t, writer.Create(t.Context(), side+key, strings.NewReader(key)))
					if got := contentOf(t, reader, side+key); string(got) != key {
						t.Errorf("%q holds %q", side+key, got)
					}
					want = append(want, side+key)
				}
				if got := keysOf(t, reader, side); !slices.Equal(got, want) {
					t.Errorf("keys are %q, want %q", got, want)
				}
			}
			if got := keysOf(t, ours, "ours/a/d"); !slices.Equal(got, []string{"ours/a/day=2026-01-31/x"}) {
				t.Errorf("keys with a partial name as the prefix are %q", got)
			}
			for prefix, want := range map[string][]string{"": {"ours", "theirs"}, "ours/a/": {"day=2026-01-31"}, "no/": nil} {
				if got, err := ours.Folders(t.Context(), prefix); err != nil || !slices.Equal(got, want) {
					t.Errorf("folders of %q are %q, %v, want %q", prefix, got, err, want)
				}
			}
		})
	}
}

func TestFilesAreListedThroughALinkedDirectory(t *testing.T) {
	dir := t.TempDir()
	check(t, os.Symlink(t.TempDir(), filepath.Join(dir, "orders")))
	ours, theirs := openBoth(t, "file://"+filepath.ToSlash(dir))
	check(t, ours.Create(t.Context(), "orders/one/a", strings.NewReader("a")))
	for _, b := range []bucket.Bucket{ours, theirs} {
		if got := keysOf(t, b, "orders/one/"); !slices.Equal(got, []string{"orders/one/a"}) {
			t.Errorf("keys are %q", got)
		}
	}
}

func TestDriversWriteWholeObjectsOnce(t *testing.T) {
	large := make([]byte, 17<<20) // several parts in every store
	rand.NewChaCha8([32]byte{}).Read(large)
	eachScheme(t, "", func(t *testing.T, b, theirs bucket.Copier) {
		ctx := t.Context()
		for key, content := range map[string][]byte{"empty": nil, "small": large[:100], "large": large} {
			truncated := io.MultiReader(bytes.NewReader(content), iotest.ErrReader(io.ErrUnexpectedEOF))
			if err := b.Create(ctx, key, truncated); !errors.Is(err, io.ErrUnexpectedEOF) {
				t.Errorf("%s: writing from a failing reader: %v", key, err)
			}
			if _, err := b.Open(ctx, key); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("%s: opening after a failed write: %v", key, err)
			}
			check(t, b.Create(ctx, key, bytes.NewReader(content)))
			if err := b.Create(ctx, key, bytes.NewReader(append([]byte("x"), content...))); !errors.Is(err, fs.ErrExist) {
				t.Errorf("%s: writing again: %v", key, err)
			}
			if !bytes.Equal(contentOf(t, theirs, key), content) {
				t.Errorf("%s: the content differs", key)
			}
		}
		check(t, b.Copy(ctx, "a b/copy", "small"))
		check(t, b.Copy(ctx, "large", "a b/copy"))
		if !bytes.Equal(contentOf(t, theirs, "large"), large[:100]) {
			t.Error("Copy does not replace an object")
		}
		if err := b.Copy(ctx, "other", "missing"); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("copying a missing object: %v", err)
		}
		check(t, b.Delete(ctx, "missing"))
		code(t, b.Create(ctx, "\xff", strings.NewReader("")), batch.CodeConfiguration, "UTF-8")
	})
}

// TestS3RequestsMatchGocloud checks that the query parameters of a URL have the same effect on the wire.
func TestS3RequestsMatchGocloud(t *testing.T) {
	for params, want := range map[string]string{
		"&awssdk=v2&rate_limiter_capacity=10":          "/eu-west-1/s3/",
		"&anonymous=true":                              "PUT /backups/a signed for \n",
		"&ssetype=AWS:KMS&kmskeyid=k1":                 "X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id: k1",
		"&request_checksum_calculation=when_required":  "PUT /backups/a",
		"&response_checksum_validation=when_supported": "X-Amz-Checksum-Mode: ENABLED",
		"&response_checksum_validation=when_required":  "GET /backups/b",
		"&hostname_immutable=true&s3ForcePathStyle=0":  "DELETE /backups/a",
	} {
		s := s3test.New(t)
		ours, theirs := openBoth(t, s.Place(s3test.Bucket, "")+params)
		trace := func(b bucket.Copier) string {
			var all strings.Builder
			s.Refuse = func(r *http.Request) (int, string) {
				_, scope, _ := strings.Cut(r.Header.Get("Authorization"), "/")
				scope, _, _ = strings.Cut(strings.TrimLeft(scope, "0123456789"), ",")
				all.WriteString(r.Method + " " + r.URL.Path + " signed for " + scope + "\n" + r.URL.RawQuery + "\n")
				variable := map[string]bool{"Authorization": true, "User-Agent": true, "X-Amz-Date": true}
				variable["Amz-Sdk-Invocation-Id"], variable["Amz-Sdk-Request"] = true, true
				r.Header.WriteSubset(&all, variable)
				return 0, ""
			}
			check(t, b.Create(t.Context(), "a", strings.NewReader("content")))
			check(t, b.Copy(t.Context(), "b", "a"))
			check(t, b.Delete(t.Context(), "a"))
			keysOf(t, b, "b")
			check(t, b.Delete(t.Context(), "b"))
			return all.String()
		}
		if got, other := trace(ours), trace(theirs); got != other || !strings.Contains(got, want) {
			t.Errorf("%s: requests, which should contain %q:\n%s\nwith gocloud.dev:\n%s", params, want, got, other)
		}
	}
}

func TestFilesStayInTheirDirectory(t *testing.T) {
	dir := t.TempDir()
	b, _, err := bucket.Open(t.Context(), "file://"+filepath.ToSlash(dir)+"/made")
	check(t, err)
	code(t, b.Create(t.Context(), "..", strings.NewReader("")), batch.CodeConfiguration)
	check(t, b.Create(t.Context(), "../x", strings.NewReader("")))
	if all, err := filepath.Glob(filepath.Join(dir, "*")); err != nil || len(all) != 1 {
		t.Errorf("the parent directory holds %q, %v", all, err)
	}
	for _, params := range []string{"create_dir=", "dir_file_mode=rw", "nonsense=1"} {
		_, _, err := bucket.Open(t.Context(), "file://"+filepath.ToSlash(dir)+"/other?"+params)
		code(t, err, batch.CodeConfiguration)
	}
}
