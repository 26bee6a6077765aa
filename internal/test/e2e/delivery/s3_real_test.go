//go:build crash

package delivery_test

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/bucket"
	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// TestRealS3 runs sinks and savepoints against SeaweedFS, as a user who may use only one prefix of the bucket. It reads
// the result with the AWS SDK alone.
func TestRealS3(t *testing.T) {
	if !testenv.Full() {
		t.Skip("it needs SeaweedFS and runs with scripts/test --full")
	}
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx, server := t.Context(), testenv.OwnS3(t)
	cfg, err := config.LoadDefaultConfig(ctx, config.WithRegion("us-east-1"), config.WithBaseEndpoint(server.Endpoint))
	check(err)
	admin := s3.NewFromConfig(cfg, func(o *s3.Options) {
		o.UsePathStyle, o.DisableLogOutputChecksumValidationSkipped = true, true
	})
	shared := aws.String("shared")
	_, err = admin.CreateBucket(ctx, &s3.CreateBucketInput{Bucket: shared})
	check(err)

	server.LogIn(t, "limited")
	if _, _, err := bucket.Open(ctx, server.URL("shared", "")); batch.CodeOf(err) != batch.CodeUnauthorized {
		t.Fatalf("the limited user opens the bucket's root: %v", err)
	}
	b, _, err := bucket.Open(ctx, server.URL("shared", "allowed"))
	check(err)
	defer b.Close()
	for _, size := range []int{10, 20 << 20} { // one request, and a multipart upload
		key, content := fmt.Sprint("allowed/a b+c/", size), make([]byte, size)
		rand.Read(content)
		check(b.Create(ctx, key, bytes.NewReader(content)))
		if err := b.Create(ctx, key, bytes.NewReader(make([]byte, size))); !errors.Is(err, fs.ErrExist) {
			t.Errorf("overwriting %s: %v", key, err)
		}
		r, err := b.Open(ctx, key)
		check(err)
		got, err := io.ReadAll(r)
		check(errors.Join(err, r.Close(), b.Delete(ctx, key), b.Delete(ctx, key)))
		if !bytes.Equal(got, content) {
			t.Errorf("%s has changed", key)
		}
	}

	const records = 4000
	j := e2e.NewJob(t, nil, `pipeline: s3
batch: {max_records: 100}
savepoints: {to: "`+server.URL("shared", "allowed/savepoints")+`"}
sources: {in: {file: {paths: [in.jsonl]}, decode: json, types: {n: int}}}
streams: {total: {from: in, steps: [{aggregate: {rows: count()}}]}}
sinks:
  each: {from: in, fields: [n], file: {dir: "`+server.URL("shared", "allowed/each")+`", commit_every: 0s}}
  rolled: {from: in, fields: [n], file: {dir: "`+server.URL("shared", "allowed/rolled")+`", roll: {size: 8KiB}}}
`)
	var input []string
	for n := range records {
		input = append(input, fmt.Sprintf(`{"n":%d}`, n))
	}
	j.Put("in.jsonl", e2e.Lines(input...))
	runKilled(t, j.File, j.Data, j.Store(), 10, records/100, 3)

	// The disk is lost and the server restarts. The pipeline continues from a savepoint in the bucket.
	savepoint := func(verb string, args ...string) {
		t.Helper()
		var out e2e.LockedBuffer
		if code := daemon.Execute(ctx, append([]string{"savepoint", verb, j.File, "--data", j.Data}, args...), &out, &out); code != 0 {
			t.Fatalf("savepoint %s: exit %d\n%s", verb, code, out.String())
		}
	}
	savepoint("create", "--name", "one")
	check(os.RemoveAll(j.Data))
	server.Stop(t)
	server.Start(t)
	savepoint("verify", "one")
	savepoint("restore", "one")
	input = append(input, `{"n":-1}`)
	j.Put("in.jsonl", e2e.Lines(input...))
	j.Run(0)
	j.Holds("total", fmt.Sprint(len(input)))
	savepoint("remove", "one")

	for _, sink := range []string{"each", "rolled"} {
		var got []string
		pages := s3.NewListObjectsV2Paginator(admin, &s3.ListObjectsV2Input{Bucket: shared, Prefix: aws.String("allowed/" + sink + "/" + sink)})
		for pages.HasMorePages() {
			page, err := pages.NextPage(ctx)
			check(err)
			for _, o := range page.Contents {
				object, err := admin.GetObject(ctx, &s3.GetObjectInput{Bucket: shared, Key: o.Key})
				check(err)
				content, err := io.ReadAll(object.Body)
				check(errors.Join(err, object.Body.Close()))
				got = append(got, strings.Fields(string(content))...)
			}
		}
		if !slices.Equal(got, input) {
			t.Errorf("sink %s has %d lines, want each of %d once and in order", sink, len(got), len(input))
		}
	}
}
