package blob_test

import (
	"errors"
	"io/fs"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws/retry"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/bucket"
	stores "github.com/tridentd/tridentd/connect/blob/internal/store"
	"github.com/tridentd/tridentd/connect/blob/s3test"
	"github.com/tridentd/tridentd/savepoint"
)

// badRequest is an error of the SDK with the status 400 and this code.
type badRequest string

func (e badRequest) Error() string     { return string(e) }
func (e badRequest) ErrorCode() string { return string(e) }
func (badRequest) HTTPStatusCode() int { return http.StatusBadRequest }

func TestErrorsThatTheSDKRetriesAreTransient(t *testing.T) {
	codes := slices.Concat(slices.Collect(maps.Keys(retry.DefaultRetryableErrorCodes)),
		slices.Collect(maps.Keys(retry.DefaultThrottleErrorCodes)), []string{"IncompleteBody", "NoSuchUpload"})
	for _, code := range codes {
		if cause := stores.S3Cause(badRequest(code)); cause != stores.Unknown {
			t.Errorf("%s has cause %d and is not retried", code, cause)
		}
	}
}

// A sink that recovers repeats copies whose source it has already removed.
func TestCopyOfAMissingObjectIsNotAConfigurationError(t *testing.T) {
	s := s3test.New(t)
	s.Refuse = func(r *http.Request) (int, string) {
		if r.Header.Get("X-Amz-Copy-Source") != "" {
			return http.StatusBadRequest, "InvalidArgument"
		}
		return 0, ""
	}
	b, _, err := bucket.Open(t.Context(), s.Place(s3test.Bucket, ""))
	check(t, err)
	defer b.Close()
	if err := b.(bucket.Copier).Copy(t.Context(), "to", "from"); !errors.Is(err, fs.ErrNotExist) {
		t.Error(err)
	}
	check(t, b.Create(t.Context(), "from", strings.NewReader("x")))
	code(t, b.(bucket.Copier).Copy(t.Context(), "to", "from"), batch.CodeConfiguration)
}

// The policy allows listings and requests below one prefix, and hides whether other objects exist.
func TestPolicyLimitedToAPrefix(t *testing.T) {
	s := s3test.New(t)
	ctx := t.Context()
	const home = "team/a/"
	written := map[string]bool{} // the server calls Refuse under its lock
	s.Refuse = func(r *http.Request) (int, string) {
		key := strings.TrimPrefix(strings.TrimPrefix(r.URL.Path, "/"+s3test.Bucket), "/")
		allowed := strings.HasPrefix(key, home)
		switch {
		case key == "":
			allowed = strings.HasPrefix(r.URL.Query().Get("prefix"), home)
		case r.Method == http.MethodGet || r.Method == http.MethodHead:
			allowed = written[key] && !strings.HasSuffix(key, "secret")
		default:
			written[key] = allowed
		}
		if !allowed {
			return http.StatusForbidden, "AccessDenied"
		}
		return 0, ""
	}
	p, err := savepoint.Open(ctx, s.Place(s3test.Bucket, "team/a"), pipeline)
	check(t, err)
	defer p.Close()
	_, err = create(ctx, t, p, store(t, 3), "one")
	check(t, err)
	_, err = p.Verify(ctx, "one")
	check(t, err)
	check(t, p.Remove(ctx, "one"))

	b, _, err := bucket.Open(ctx, s.Place(s3test.Bucket, home))
	check(t, err)
	defer b.Close()
	if _, err := b.Open(ctx, home+"missing"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("reading a missing object: %v", err)
	}
	check(t, b.Delete(ctx, home+"missing"))
	check(t, b.Create(ctx, home+"secret", strings.NewReader("x")))
	_, err = b.Open(ctx, home+"secret")
	code(t, err, batch.CodeUnauthorized)
	_, _, err = bucket.Open(ctx, s.Place(s3test.Bucket, "team/b"))
	code(t, err, batch.CodeUnauthorized, "s3://backups/team/b")
}
