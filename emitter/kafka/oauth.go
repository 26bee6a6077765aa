package kafka

import (
	"context"
	"net/url"
	"regexp"
	"strings"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
)

// validateOAuth checks that the settings of OAUTHBEARER name one source of tokens.
func (s *SASL) validateOAuth() error {
	if _, err := parseExtensions(s.Extensions); err != nil {
		return err
	}
	switch {
	case s.TokenFile != "" && s.TokenURL != "":
		return configError("sasl.token_file", "keep one of token_file and token_url", "given together with token_url")
	case s.TokenURL != "":
		return s.validateClientCredentials()
	case s.ClientID != "" || s.ClientSecret != "" || s.ClientSecretFile != "" || s.Scope != "" || s.TokenCAFile != "",
		s.Audience != "":
		return configError("sasl.token_url", "set the URL of the identity provider's token endpoint",
			"none is given, and the client credentials flow needs it")
	case s.TokenFile == "":
		return configError("sasl.token_file", "name the file that holds the token, or set token_url, client_id and "+
			"client_secret", "none is given")
	}
	return nil
}

// validateClientCredentials does not quote the URL, which may contain a secret.
func (s *SASL) validateClientCredentials() error {
	endpoint, err := url.Parse(s.TokenURL)
	switch {
	case err != nil, endpoint.Scheme != "https" && endpoint.Scheme != "http", endpoint.Host == "":
		return configError("sasl.token_url", "write it as https://HOST/PATH", "it is not a valid HTTP URL")
	case strings.Contains(s.TokenURL, "@"):
		return configError("sasl.token_url", "move the credentials to client_id and client_secret",
			"it contains a user or a password")
	case s.ClientID == "":
		return configError("sasl.client_id", "set the ID under which the identity provider knows the client",
			"none is given")
	case s.ClientSecret == "" && s.ClientSecretFile == "":
		return configError("sasl.client_secret", "set client_secret or client_secret_file", "none is given")
	case s.ClientSecret != "" && s.ClientSecretFile != "":
		return configError("sasl.client_secret_file", "keep one of client_secret and client_secret_file",
			"given together with client_secret")
	}
	return nil
}

// extension matches NAME=VALUE with the characters that RFC 7628 allows, without tabs and line breaks.
var extension = regexp.MustCompile(`^\s*([A-Za-z]+)\s*=\s*([!-~][ -~]*?)\s*$`)

// parseExtensions parses SASL.Extensions. Its errors quote no value.
func parseExtensions(list string) (map[string]string, error) {
	const remedy = "write them as in logicalCluster=lkc-123,identityPoolId=pool-456; a name has only letters"
	all := map[string]string{}
	if list == "" {
		return all, nil
	}
	for i, pair := range strings.Split(list, ",") {
		match := extension.FindStringSubmatch(pair)
		if match == nil {
			return nil, configError("sasl.extensions", remedy, "extension %d is not NAME=VALUE", i+1)
		}
		name := match[1]
		switch _, repeated := all[name]; {
		case name == "auth":
			return nil, configError("sasl.extensions", "remove it", "the name auth is reserved for the token")
		case repeated:
			return nil, configError("sasl.extensions", "remove one of them", "%s is given twice", name)
		}
		all[name] = match[2]
	}
	return all, nil
}

// oauthMechanism returns OAUTHBEARER. It reads the files that the settings name, and requests no token.
func (s SASL) oauthMechanism() (sasl.Mechanism, error) {
	if err := s.validateOAuth(); err != nil {
		return nil, err
	}
	extensions, err := parseExtensions(s.Extensions)
	if err != nil {
		return nil, err
	}
	if s.TokenURL != "" {
		endpoint := s.tokenEndpoint()
		return clientCredentials{sharedTokenCache(endpoint), extensions}, endpoint.checkFiles()
	}
	token := func() (string, error) { return readSecret("sasl.token_file", s.TokenFile) }
	return oauth.Oauth(func(context.Context) (oauth.Auth, error) {
		t, err := token()
		return oauth.Auth{Token: t, Extensions: extensions}, err
	}), try(token)
}

// clientCredentials is OAUTHBEARER with tokens from an identity provider.
type clientCredentials struct {
	tokens     *tokenCache
	extensions map[string]string
}

// Name implements sasl.Mechanism.
func (clientCredentials) Name() string { return mechanismToken }

// Authenticate implements sasl.Mechanism.
func (m clientCredentials) Authenticate(ctx context.Context, broker string) (sasl.Session, []byte, error) {
	token, err := m.tokens.get(ctx)
	if err != nil {
		return nil, nil, err
	}
	session, first, err := oauth.Auth{Token: token, Extensions: m.extensions}.AsMechanism().Authenticate(ctx, broker)
	if err != nil {
		return nil, nil, err
	}
	return tokenSession{session, m.tokens, token}, first, nil
}

// tokenSession notices that a broker rejects a token before it expires, as after a change of the signing keys.
type tokenSession struct {
	sasl.Session
	tokens *tokenCache
	token  string
}

// Challenge implements sasl.Session. In OAUTHBEARER, any challenge is a rejection.
func (s tokenSession) Challenge(challenge []byte) (done bool, response []byte, _ error) {
	if len(challenge) > 0 {
		s.tokens.renewEarly(s.token)
	}
	return s.Session.Challenge(challenge)
}
