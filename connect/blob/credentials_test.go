package blob_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/bucket"
	"github.com/tridentd/tridentd/connect/blob/s3test"
)

const role = "&role=arn:aws:iam::1:role/r"

// tokenService is a mock of STS. It numbers its session tokens from 1.
type tokenService struct {
	issued  atomic.Int32
	failure atomic.Int32 // the status of all responses, unless 0
}

func newTokenService(t *testing.T, lifetime time.Duration) *tokenService {
	s := new(tokenService)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if status := s.failure.Load(); status != 0 {
			w.WriteHeader(int(status))
			return
		}
		fmt.Fprintf(w, `<AssumeRoleResponse><AssumeRoleResult><Credentials><AccessKeyId>k</AccessKeyId>
			<SecretAccessKey>s</SecretAccessKey><SessionToken>%d</SessionToken><Expiration>%s</Expiration>
			</Credentials></AssumeRoleResult></AssumeRoleResponse>`,
			s.issued.Add(1), time.Now().Add(lifetime).UTC().Format(time.RFC3339))
	}))
	t.Cleanup(server.Close)
	t.Setenv("AWS_ENDPOINT_URL_STS", server.URL)
	t.Setenv("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", "false")
	return s
}

func unauthorized(t *testing.T, err error, want batch.Kind) {
	t.Helper()
	code(t, err, batch.CodeUnauthorized)
	if batch.KindOf(err) != want {
		t.Errorf("%v is %s, want %s", err, batch.KindOf(err), want)
	}
}

func TestCredentialsAreRenewedBeforeTheyExpire(t *testing.T) {
	for lifetime, want := range map[time.Duration]int32{time.Hour: 1, time.Minute: 2} {
		s := s3test.New(t)
		tokens := newTokenService(t, lifetime)
		b, _, err := bucket.Open(t.Context(), s.Place(s3test.Bucket, "")+role)
		check(t, err)
		check(t, b.Create(t.Context(), "a", strings.NewReader("x")))
		if got := tokens.issued.Load(); got != want {
			t.Errorf("two requests have used %d tokens that last for %s, want %d", got, lifetime, want)
		}
	}
}

func TestARetryReplacesCredentialsThatTheServerTakesForExpired(t *testing.T) {
	s := s3test.New(t)
	tokens := newTokenService(t, time.Hour)
	ctx := t.Context()
	b, _, err := bucket.Open(ctx, s.Place(s3test.Bucket, "")+role)
	check(t, err)
	for _, operation := range []func() error{
		func() error { return b.Create(ctx, "a", strings.NewReader("x")) },
		func() error { return b.(bucket.Copier).Copy(ctx, "b", "a") },
		func() error { _, err := b.Objects(ctx, ""); return err },
		func() error { return b.Delete(ctx, "a") },
	} {
		expired := fmt.Sprint(tokens.issued.Load())
		s.Refuse = func(r *http.Request) (int, string) {
			if r.Header.Get("X-Amz-Security-Token") == expired {
				return http.StatusBadRequest, "ExpiredToken"
			}
			return 0, ""
		}
		unauthorized(t, operation(), batch.Transient)
		check(t, operation())
	}
}

func TestAFailureOfTheTokenServiceStopsOnlyAStart(t *testing.T) {
	where := s3test.New(t).Place(s3test.Bucket, "") + role
	tokens := newTokenService(t, time.Minute)
	b, _, err := bucket.Open(t.Context(), where)
	check(t, err)

	tokens.failure.Store(http.StatusForbidden)
	unauthorized(t, b.Create(t.Context(), "a", strings.NewReader("x")), batch.Transient)
	_, _, err = bucket.Open(t.Context(), where)
	unauthorized(t, err, batch.Permanent)

	tokens.failure.Store(http.StatusServiceUnavailable)
	_, _, err = bucket.Open(t.Context(), where)
	code(t, err, batch.CodeUnavailable)

	tokens.failure.Store(0)
	check(t, b.Create(t.Context(), "a", strings.NewReader("x")))
}

func TestOnlyAPermissionThatHasWorkedIsRetried(t *testing.T) {
	a := newAzure(t)
	ctx := t.Context()
	b, _, err := bucket.Open(ctx, a.url(container))
	check(t, err)

	a.deny("AuthorizationPermissionMismatch")
	_, _, err = bucket.Open(ctx, a.url(container))
	unauthorized(t, err, batch.Permanent)
	unauthorized(t, b.Create(ctx, "a", strings.NewReader("x")), batch.Permanent)

	a.deny("")
	check(t, b.Create(ctx, "a", strings.NewReader("x")))
	a.deny("AuthorizationPermissionMismatch")
	unauthorized(t, b.Create(ctx, "b", strings.NewReader("x")), batch.Transient)
}
