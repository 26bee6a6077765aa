package azure

import (
	"errors"
	"net/http"
	"net/url"
	"strings"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"

	"github.com/tridentd/tridentd/connect/blob/internal/store"
	"github.com/tridentd/tridentd/internal/client/bucketport"
)

// issuedDriver is a driver whose shared access signatures come from an issuer.
type issuedDriver struct {
	driver
	issuer bucketport.Issuer
}

// ExpireCredentials implements store.CredentialCache.
func (d issuedDriver) ExpireCredentials() { d.issuer.Expire() }

func dialIssued(s service, u *url.URL, issuer bucketport.Issuer) (store.Driver, error) {
	at, err := s.containerURL(u, "")
	if err != nil {
		return nil, err
	}
	var options container.ClientOptions
	options.PerRetryPolicies = []policy.Policy{signer{issuer}}
	client, err := container.NewClientWithNoCredential(at, &options)
	return issuedDriver{driver{client}, issuer}, err
}

// signer adds the current signature to each request.
type signer struct{ issuer bucketport.Issuer }

// Do implements policy.Policy.
func (s signer) Do(request *policy.Request) (*http.Response, error) {
	c, err := s.issuer.Credentials(request.Raw().Context())
	if err != nil {
		return nil, err
	}
	signed := request.Clone(request.Raw().Context())
	at := signed.Raw().URL
	at.RawQuery = strings.TrimPrefix(at.RawQuery+"&"+strings.TrimPrefix(c.SAS, "?"), "&")
	response, err := signed.Next()
	if failed, ok := errors.AsType[*url.Error](err); ok {
		failed.URL = request.Raw().URL.String() // the signature must not reach a log
	}
	return response, err
}
