package kafka

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/twmb/franz-go/pkg/kgo"
)

// maxDial bounds the time to reach a broker, so that the next one is tried well within Config.Timeout.
const maxDial = 10 * time.Second

// ClientOptions returns only the kgo connection options: brokers, TLS, SASL, timeouts and logging. A pipeline's other
// Kafka clients (sinks, the offset mirror) use them too.
func (c Config) ClientOptions(log hclog.Logger) ([]kgo.Opt, error) {
	if c.Timeout == 0 {
		c.Timeout = DefaultTimeout
	}
	if c.ClientID == "" {
		c.ClientID = DefaultClientID
	}
	opts := []kgo.Opt{
		kgo.SeedBrokers(c.Brokers...),
		kgo.ClientID(c.ClientID),
		kgo.Rack(c.Rack),
		kgo.DialTimeout(min(c.Timeout, maxDial)),
		kgo.RequestTimeoutOverhead(c.Timeout),
		kgo.RetryTimeout(c.Timeout),
		kgo.DisableClientMetrics(),
		kgo.WithLogger(NewLogger(log)),
	}
	if len(c.Brokers) > 1 {
		// A proxy in front of a dead broker accepts connections and closes them. The client would take that for wrong TLS
		// settings, and give up without trying the other brokers.
		opts = append(opts, kgo.AlwaysRetryEOF())
	}
	if c.TLS.enabled() {
		conf, err := c.TLS.config()
		if err != nil {
			return nil, err
		}
		opts = append(opts, kgo.DialTLSConfig(conf))
	}
	if c.SASL.Mechanism != "" {
		m, err := c.SASL.mechanism()
		if err != nil {
			return nil, err
		}
		opts = append(opts, kgo.SASL(m))
	}
	if c.TLS.CertFile != "" || c.SASL.TokenFile != "" {
		opts = append(opts, kgo.WithHooks(newIdentityWatcher(c.readIdentity, log)))
	}
	return append(opts, c.Opts...), nil
}

func (t TLS) config() (*tls.Config, error) {
	roots, err := readCAs("tls.ca_file", t.CAFile)
	if err != nil {
		return nil, err
	}
	conf := &tls.Config{
		MinVersion:         tls.VersionTLS12,
		RootCAs:            roots,
		ServerName:         t.ServerName,
		InsecureSkipVerify: t.InsecureSkipVerify, //nolint:gosec // the user's explicit choice
	}
	if t.CertFile != "" {
		load := func() (*tls.Certificate, error) {
			cert, err := tls.LoadX509KeyPair(t.CertFile, t.KeyFile)
			return &cert, err
		}
		if _, err := load(); err != nil {
			return nil, configError("tls.cert_file", "name a PEM certificate and its key", "it cannot be loaded with tls.key_file: %w", err)
		}
		// Load the files at each handshake, so that a renewed certificate is used.
		conf.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return load() }
	}
	return conf, nil
}

// readCAs returns the certificates of a PEM file. For an empty path it returns nil, which selects the system's roots.
func readCAs(field, path string) (*x509.CertPool, error) {
	if path == "" {
		return nil, nil //nolint:nilnil // see above
	}
	pem, err := os.ReadFile(path)
	if err != nil {
		return nil, configError(field, "name a readable PEM file", "%w", err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(pem) {
		return nil, configError(field, "name a PEM file with certificates", "%s holds no certificate", path)
	}
	return roots, nil
}

func readSecret(field, path string) (string, error) {
	b, err := os.ReadFile(path)
	if err != nil {
		if pe, ok := errors.AsType[*os.PathError](err); ok {
			err = fmt.Errorf("%s: %w", path, pe.Err)
		}
		return "", configError(field, "name a readable file", "%w", err)
	}
	secret := strings.TrimRight(string(b), "\r\n")
	if secret == "" {
		return "", configError(field, "write the secret into the file", "%s is empty", path)
	}
	return secret, nil
}
