package server

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
)

// certificates is the TLS configuration of a listener. Its files are read at each handshake. While they are invalid, as
// they are between the replacement of a certificate and that of its key, the last valid configuration stays in use.
type certificates struct {
	paths []string // certificate, key, and optionally the clients' CAs
	log   hclog.Logger

	mu       sync.Mutex // guards the fields below
	contents [][]byte   // of each file in paths, when it was last loaded
	config   *tls.Config
	failure  string // last logged
}

func openCertificates(a *Access, log hclog.Logger) (*certificates, error) {
	c := &certificates{paths: []string{a.CertFile, a.KeyFile}, log: log}
	if a.ClientCAFile != "" {
		c.paths = append(c.paths, a.ClientCAFile)
	}
	if err := c.load(); err != nil {
		return nil, batch.NewError(batch.Permanent, batch.CodeConfiguration, "load TLS files", err,
			"pass PEM files: a certificate chain and its unencrypted key")
	}
	return c, nil
}

// load updates config if the files have changed. The caller holds c.mu, or is the only user of c.
func (c *certificates) load() (err error) {
	contents := make([][]byte, len(c.paths))
	for i, path := range c.paths {
		if contents[i], err = readSecret(path); err != nil {
			return err
		}
	}
	if c.config != nil && slices.EqualFunc(contents, c.contents, bytes.Equal) {
		return nil
	}
	pair, err := tls.X509KeyPair(contents[0], contents[1])
	if err == nil && pair.Leaf == nil {
		pair.Leaf, err = x509.ParseCertificate(pair.Certificate[0])
	}
	if err != nil {
		return fmt.Errorf("%s and %s: %w", c.paths[0], c.paths[1], err)
	}
	config := &tls.Config{
		Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12, NextProtos: []string{"h2", "http/1.1"},
		SessionTicketsDisabled: true, // a resumed session would outlive the rotation of a certificate
	}
	if len(contents) > 2 {
		config.ClientAuth, config.ClientCAs = tls.RequireAndVerifyClientCert, x509.NewCertPool()
		if !config.ClientCAs.AppendCertsFromPEM(contents[2]) {
			return errors.New(c.paths[2] + " holds no certificate")
		}
	}
	if c.config != nil {
		c.log.Info("reloaded the TLS files", "expires", pair.Leaf.NotAfter)
	}
	c.contents = contents
	c.config = config
	c.failure = ""
	return nil
}

// forClient implements tls.Config.GetConfigForClient.
func (c *certificates) forClient(*tls.ClientHelloInfo) (*tls.Config, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.load(); err != nil && err.Error() != c.failure {
		c.failure = err.Error()
		c.log.Error("the TLS files are invalid; the previous ones stay in use", "error", err)
	}
	return c.config, nil
}

// covers reports whether the certificate is valid for a host name. It is false for a nil c.
func (c *certificates) covers(host string) bool {
	if c == nil {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.config.Certificates[0].Leaf.VerifyHostname(host) == nil
}
