package pgserve

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/subtle"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/tridentd/tridentd/internal/base/pgerror"
)

// This file is the server's side of SCRAM-SHA-256 (RFC 5802 and 7677). The libraries look up one password by the user's
// name. Here any token is valid with any name, so all tokens share a salt, and a proof is checked against each.

const (
	scramPlain      = "SCRAM-SHA-256"
	scramBound      = "SCRAM-SHA-256-PLUS" // which also proves that the client has seen this server's certificate
	scramIterations = 4096
)

// exchange is the outcome of the messages of a login.
type exchange struct {
	transcript string // the AuthMessage of the RFC
	proof      []byte
}

var errScram = failure(pgerror.ProtocolViolation, "malformed SCRAM message")

// scramExchange asks the client for its proof.
func (s *session) scramExchange() (exchange, error) {
	offered, binding := []string{scramPlain}, endPoint(s.certificate)
	if binding != nil {
		offered = []string{scramBound, scramPlain}
	}
	var first pgproto3.SASLInitialResponse
	if err := s.ask(&pgproto3.AuthenticationSASL{AuthMechanisms: offered}, &first); err != nil {
		return exchange{}, err
	}
	// The message is "flag,,n=user,r=nonce".
	flag, bare, _ := strings.Cut(string(first.Data), ",,")
	fields := strings.Split(bare, ",")
	if len(fields) < 2 || !strings.HasPrefix(fields[0], "n=") || !strings.HasPrefix(fields[1], "r=") {
		return exchange{}, errScram
	}
	channel := []byte(flag + ",,")
	switch {
	case first.AuthMechanism == scramBound && binding != nil && flag == "p=tls-server-end-point":
		channel = append(channel, binding...)
	case first.AuthMechanism == scramPlain && (flag == "n" || flag == "y" && binding == nil):
	default: // "y" says that the client did not see the offer of scramBound, so someone has removed it
		return exchange{}, failure(pgerror.ProtocolViolation,
			"the SCRAM mechanism or its channel binding is not one that was offered")
	}
	nonce := fields[1] + rand.Text()
	challenge := fmt.Sprintf("%s,s=%s,i=%d", nonce, base64.StdEncoding.EncodeToString(s.server.scram.salt), scramIterations)
	var final pgproto3.SASLResponse
	if err := s.ask(&pgproto3.AuthenticationSASLContinue{Data: []byte(challenge)}, &final); err != nil {
		return exchange{}, err
	}
	signed, encoded, _ := strings.Cut(string(final.Data), ",p=")
	proof, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil || len(proof) != sha256.Size {
		return exchange{}, errScram
	}
	if !strings.HasPrefix(signed+",", "c="+base64.StdEncoding.EncodeToString(channel)+","+nonce+",") {
		return exchange{}, failure(pgerror.InvalidAuthorization, "the SCRAM nonce or channel binding does not match")
	}
	return exchange{transcript: bare + "," + challenge + "," + signed, proof: proof}, nil
}

// ask sends a request of the authentication, and reads its answer.
func (s *session) ask(request pgproto3.BackendMessage, answer pgproto3.FrontendMessage) error {
	s.send(request)
	if err := s.flush(); err != nil {
		return err
	}
	kind, n, err := s.header(smallMessage)
	if err != nil {
		return err
	}
	if kind != 'p' {
		return failure(pgerror.ProtocolViolation, "expected a SASL response, got a message of type %q", kind)
	}
	body, err := s.read(n)
	if err != nil {
		return err
	}
	return decode(answer, body)
}

// endPoint returns the tls-server-end-point of a certificate (RFC 5929), or nil if it has none.
func endPoint(c *x509.Certificate) []byte {
	if c == nil {
		return nil
	}
	switch c.SignatureAlgorithm {
	case x509.SHA256WithRSA, x509.SHA256WithRSAPSS, x509.ECDSAWithSHA256, x509.SHA1WithRSA, x509.ECDSAWithSHA1:
		return new(sha256.Sum256(c.Raw))[:]
	case x509.SHA384WithRSA, x509.SHA384WithRSAPSS, x509.ECDSAWithSHA384:
		return new(sha512.Sum384(c.Raw))[:]
	case x509.SHA512WithRSA, x509.SHA512WithRSAPSS, x509.ECDSAWithSHA512:
		return new(sha512.Sum512(c.Raw))[:]
	default:
		return nil
	}
}

// scramKeys keeps the salted form of each token, which takes a millisecond to derive.
type scramKeys struct {
	salt []byte

	mu     sync.Mutex
	salted map[string][]byte
}

func newScramKeys() *scramKeys {
	return &scramKeys{salt: []byte(rand.Text()), salted: map[string][]byte{}}
}

// verify returns the token that a proof was made with, and the server's own proof. The token is empty if there is none.
func (k *scramKeys) verify(tokens []string, e exchange) (token string, signature []byte) {
	k.mu.Lock()
	defer k.mu.Unlock()
	maps.DeleteFunc(k.salted, func(t string, _ []byte) bool { return !slices.Contains(tokens, t) })
	for _, t := range tokens {
		if k.salted[t] == nil {
			salted, err := pbkdf2.Key(sha256.New, t, k.salt, scramIterations, sha256.Size)
			if err != nil {
				continue
			}
			k.salted[t] = salted
		}
		proof := mac(k.salted[t], "Client Key")
		stored := sha256.Sum256(proof)
		subtle.XORBytes(proof, proof, mac(stored[:], e.transcript))
		if hmac.Equal(proof, e.proof) {
			token = t
			signature = base64.StdEncoding.AppendEncode([]byte("v="), mac(mac(k.salted[t], "Server Key"), e.transcript))
		}
	}
	return token, signature
}

func mac(key []byte, text string) []byte {
	h := hmac.New(sha256.New, key)
	h.Write([]byte(text))
	return h.Sum(nil)
}
