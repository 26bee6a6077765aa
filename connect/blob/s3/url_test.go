package s3

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/tridentd/tridentd/connect/blob/s3test"
)

// options returns the client's options for a query. It sends no request.
func options(t *testing.T, query string) s3.Options {
	t.Helper()
	d, err := dial(t.Context(), &url.URL{Host: "b", RawQuery: query})
	if err != nil {
		t.Fatal(err)
	}
	return d.(*driver).client.Options()
}

func TestEndpointParameters(t *testing.T) {
	s3test.New(t) // for its environment
	const query = "region=us-east-2&fips=true&dualstack=1&accelerate=true&disable_https=true&s3ForcePathStyle=true" +
		"&request_checksum_calculation=when_required"
	for _, role := range []string{"", "&role=arn:aws:iam::1:role/r"} {
		o := options(t, query+role)
		if e := o.EndpointOptions; o.Region != "us-east-2" || !o.UseAccelerate || !o.UsePathStyle || !e.DisableHTTPS ||
			e.UseFIPSEndpoint != aws.FIPSEndpointStateEnabled || e.UseDualStackEndpoint != aws.DualStackEndpointStateEnabled ||
			o.RequestChecksumCalculation != aws.RequestChecksumCalculationWhenRequired {
			t.Errorf("with %q, the options are %+v", role, o)
		}
	}
}

func TestInvalidParameters(t *testing.T) {
	for _, query := range []string{
		"fips=perhaps", "role=admin", "ssetype=rot13", "kmskeyid=", "rate_limiter_capacity=many", "nonsense=1",
		"request_checksum_calculation=never", "response_checksum_validation=never",
	} {
		name, _, _ := strings.Cut(query, "=")
		if _, err := dial(t.Context(), &url.URL{Host: "b", RawQuery: query}); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("?%s: %v", query, err)
		}
	}
}

// TestProfileAssumesRole checks that the keys and the region of a profile are used to assume a role.
func TestProfileAssumesRole(t *testing.T) {
	s3test.New(t) // for its environment
	sts := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue("RoleArn") != "arn:aws:iam::1:role/r" || !strings.Contains(r.Header.Get("Authorization"), "=ops-key/") {
			t.Errorf("STS got %v with Authorization %q", r.Form, r.Header.Get("Authorization"))
		}
		fmt.Fprint(w, `<AssumeRoleResponse><AssumeRoleResult><Credentials><AccessKeyId>role-key</AccessKeyId>
			<SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken><Expiration>2100-01-01T00:00:00Z</Expiration>
			</Credentials></AssumeRoleResult></AssumeRoleResponse>`)
	}))
	defer sts.Close()
	config := filepath.Join(t.TempDir(), "config")
	profile := "[profile ops]\nregion=eu-north-1\naws_access_key_id=ops-key\naws_secret_access_key=s\n"
	if err := os.WriteFile(config, []byte(profile), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("AWS_CONFIG_FILE", config)
	t.Setenv("AWS_ENDPOINT_URL_STS", sts.URL)
	t.Setenv("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", "false")
	t.Setenv("AWS_REGION", "")
	t.Setenv("AWS_DEFAULT_REGION", "")
	o := options(t, "profile=ops&role=arn:aws:iam::1:role/r")
	if c, err := o.Credentials.Retrieve(t.Context()); err != nil || c.AccessKeyID != "role-key" || o.Region != "eu-north-1" {
		t.Errorf("key %q in region %q, %v", c.AccessKeyID, o.Region, err)
	}
}
