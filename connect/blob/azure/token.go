package azure

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/azidentity"
)

// errNoToken marks a failure to obtain a token that another attempt with the same credentials would repeat.
var errNoToken = errors.New("the credentials are missing or wrong")

// tokenSource is a chain of credentials, with errors that driver.Cause can classify.
type tokenSource struct {
	chain azcore.TokenCredential
}

// newTokenSource returns the SDK's default chain. If that includes a managed identity, a slowIdentity follows it.
func newTokenSource() (tokenSource, error) {
	chain, err := azidentity.NewDefaultAzureCredential(nil)
	if selected := os.Getenv("AZURE_TOKEN_CREDENTIALS"); err != nil || selected != "" && selected != "prod" {
		return tokenSource{chain}, err
	}
	return tokenSource{withSlowIdentity(chain, azcore.ClientOptions{})}, nil
}

// GetToken implements azcore.TokenCredential.
func (s tokenSource) GetToken(ctx context.Context, opts policy.TokenRequestOptions) (azcore.AccessToken, error) {
	token, err := s.chain.GetToken(ctx, opts)
	if err != nil && ctx.Err() == nil && isMissingOrWrong(err) {
		return token, fmt.Errorf("%w: %w", errNoToken, err)
	}
	return token, err
}

// isMissingOrWrong reports whether an error of the chain is about the credentials, and not an outage of their issuer.
func isMissingOrWrong(err error) bool {
	failed, attempted := errors.AsType[*azidentity.AuthenticationFailedError](err)
	if !attempted { // the chain's only other error, whose type is private, says that it has found no credentials
		return true
	}
	if file := os.Getenv("AZURE_FEDERATED_TOKEN_FILE"); file != "" && failed.RawResponse == nil {
		_, err := os.ReadFile(file) // the SDK's error does not keep its cause
		return err != nil
	}
	refusals := []int{http.StatusBadRequest, http.StatusUnauthorized, http.StatusForbidden}
	return failed.RawResponse != nil && slices.Contains(refusals, failed.RawResponse.StatusCode)
}

// identityTimeout is how long a slowIdentity waits for an answer.
const identityTimeout = 15 * time.Second

// slowIdentity asks for a managed identity with a longer timeout than the SDK's chain, which gives up after one second.
type slowIdentity struct{ azcore.TokenCredential }

// withSlowIdentity returns a chain that asks for a managed identity again if another chain has found no credentials.
func withSlowIdentity(chain azcore.TokenCredential, client azcore.ClientOptions) azcore.TokenCredential {
	options := &azidentity.ManagedIdentityCredentialOptions{ClientOptions: client}
	if id := os.Getenv("AZURE_CLIENT_ID"); id != "" {
		options.ID = azidentity.ClientID(id)
	}
	identity, err := azidentity.NewManagedIdentityCredential(options)
	if err != nil { // the first chain reports it
		return chain
	}
	both, _ := azidentity.NewChainedTokenCredential([]azcore.TokenCredential{chain, slowIdentity{identity}}, nil) // neither is nil
	return both
}

// GetToken implements azcore.TokenCredential. Any failure but an outage means that the machine has no managed identity.
func (s slowIdentity) GetToken(ctx context.Context, opts policy.TokenRequestOptions) (azcore.AccessToken, error) {
	ctx, cancel := context.WithTimeout(policy.WithRetryOptions(ctx, policy.RetryOptions{MaxRetries: -1}), identityTimeout)
	defer cancel()
	token, err := s.TokenCredential.GetToken(ctx, opts)
	if err != nil && !isOutage(err) {
		return token, azidentity.NewCredentialUnavailableError(err.Error())
	}
	return token, err
}

// isOutage reports whether an issuer has answered that it cannot serve a request now.
func isOutage(err error) bool {
	failed, ok := errors.AsType[*azidentity.AuthenticationFailedError](err)
	if !ok || failed.RawResponse == nil {
		return false
	}
	status := failed.RawResponse.StatusCode
	return status == http.StatusTooManyRequests || status >= http.StatusInternalServerError
}
