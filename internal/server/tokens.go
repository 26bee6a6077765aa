package server

import (
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/safetext"
)

const (
	minTokenLength = 16
	maxSecretFile  = 1 << 20
)

// digest is the SHA-256 of a token. Comparing digests takes the same time whatever the tokens' lengths are.
type digest [sha256.Size]byte

// bearer returns the digest of a request's token, and whether the request has one.
func bearer(r *http.Request) (digest, bool) {
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	return sha256.Sum256([]byte(strings.TrimSpace(token))), strings.EqualFold(scheme, "Bearer")
}

// ReadTokens returns the tokens in a file: one per line, without blank lines and lines that start with #. There is at
// least one.
func ReadTokens(path string) ([]string, error) {
	content, err := readSecret(path)
	var tokens []string
	for i, line := range strings.Split(safetext.Decode(content), "\n") {
		line = strings.TrimSpace(line)
		switch {
		case line == "" || line[0] == '#':
		case len(line) < minTokenLength:
			err = fmt.Errorf("%s:%d: the token is shorter than %d characters", path, i+1, minTokenLength)
		case strings.ContainsFunc(line, func(r rune) bool { return r <= ' ' || r > '~' }):
			err = fmt.Errorf("%s:%d: the token has a space or a character that is not printable ASCII", path, i+1)
		default:
			tokens = append(tokens, line)
		}
	}
	if err == nil && len(tokens) == 0 {
		err = fmt.Errorf("%s holds no token", path)
	}
	if err != nil {
		return nil, batch.NewError(batch.Permanent, batch.CodeConfiguration, "read tokens", err,
			"put one token on each line; `openssl rand -hex 32` makes one")
	}
	return tokens, nil
}

// readSecret reads a small file that can be read again later.
func readSecret(path string) ([]byte, error) {
	if info, err := os.Stat(path); err == nil && (!info.Mode().IsRegular() || info.Size() > maxSecretFile) {
		return nil, errors.New(path + " is not a regular file of at most 1 MiB")
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close() //nolint:errcheck // it was only read
	return io.ReadAll(io.LimitReader(f, maxSecretFile))
}

// tokenFile holds the tokens of one role. It is read for each check, so a change takes effect at once, and a file that
// is missing or invalid accepts no token. A nil *tokenFile accepts none either.
type tokenFile struct {
	path   string
	log    hclog.Logger
	broken atomic.Bool // so that a failure is logged once
}

func openTokenFile(path string, log hclog.Logger) (*tokenFile, error) {
	if path == "" {
		return nil, nil
	}
	_, err := ReadTokens(path)
	return &tokenFile{path: path, log: log}, err
}

func (f *tokenFile) tokens() []string {
	if f == nil {
		return nil
	}
	tokens, err := ReadTokens(f.path)
	if was := f.broken.Swap(err != nil); err != nil && !was {
		f.log.Error("the tokens of this file are refused until it is fixed", "error", err)
	}
	return tokens
}

func (f *tokenFile) digests() (all []digest) {
	for _, token := range f.tokens() {
		all = append(all, sha256.Sum256([]byte(token)))
	}
	return all
}

func (f *tokenFile) accepts(token digest) bool {
	found := 0
	for _, d := range f.digests() {
		found |= subtle.ConstantTimeCompare(d[:], token[:])
	}
	return found == 1
}
