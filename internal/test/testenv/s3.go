package testenv

import (
	"os"
	"testing"
)

// S3Server is a SeaweedFS server that speaks S3. It starts without buckets.
type S3Server struct {
	process
	// Endpoint is the server's URL.
	Endpoint string
}

// OwnS3 starts a server for this test alone, and logs in as the user "tridentd", who may do everything.
func OwnS3(tb testing.TB, opts ...Option) *S3Server {
	tb.Helper()
	p, endpoint := ownServer(tb, "seaweedfs.sh", "tridentd-seaweedfs-", opts)
	s := &S3Server{process: p, Endpoint: endpoint}
	s.LogIn(tb, "tridentd")
	return s
}

// LogIn gives the test and the processes that it starts the static credentials of a user, and turns off the AWS SDK's
// other sources of credentials. The user "limited" may use only the prefix allowed/ of the bucket "shared".
func (*S3Server) LogIn(tb testing.TB, user string) {
	tb.Helper()
	tb.Setenv("AWS_ACCESS_KEY_ID", user)
	tb.Setenv("AWS_SECRET_ACCESS_KEY", user)
	tb.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	tb.Setenv("AWS_CONFIG_FILE", os.DevNull)
	tb.Setenv("AWS_SHARED_CREDENTIALS_FILE", os.DevNull)
	for _, name := range []string{"AWS_SESSION_TOKEN", "AWS_PROFILE", "AWS_CA_BUNDLE"} {
		tb.Setenv(name, "")
	}
}

// URL names a prefix in a bucket of the server.
func (s *S3Server) URL(bucket, prefix string) string {
	return "s3://" + bucket + "/" + prefix + "?region=us-east-1&use_path_style=true&endpoint=" + s.Endpoint
}
