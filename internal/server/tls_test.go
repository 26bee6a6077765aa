package server

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"net"
	"net/http"
	"path/filepath"
	"testing"
	"time"
)

// identity is a self-signed certificate for 127.0.0.1 and orders.example.
type identity struct{ cert, key string }

func newIdentity(t *testing.T) identity {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, DNSNames: []string{"orders.example"},
	}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	encode := func(kind string, b []byte) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: b}))
	}
	return identity{encode("CERTIFICATE", cert), encode("PRIVATE KEY", der)}
}

func TestCertificatesRotate(t *testing.T) {
	dir, a := t.TempDir(), withTokens(t)
	first, second, alice, bob := newIdentity(t), newIdentity(t), newIdentity(t), newIdentity(t)
	a.CertFile = writeFile(t, filepath.Join(dir, "cert"), first.cert)
	a.KeyFile = writeFile(t, filepath.Join(dir, "key"), first.key)
	a.ClientCAFile = writeFile(t, filepath.Join(dir, "clients"), alice.cert)
	s := start(t, Config{Backend: newBackend(), Listen: "127.0.0.1:0", Access: a})
	expect := func(what string, ok bool, trusted, own identity, token string) {
		t.Helper()
		config := &tls.Config{RootCAs: x509.NewCertPool()}
		config.RootCAs.AppendCertsFromPEM([]byte(trusted.cert))
		if pair, err := tls.X509KeyPair([]byte(own.cert), []byte(own.key)); err == nil {
			config.Certificates = []tls.Certificate{pair}
		}
		c, err := Connect(s.URL(), token, config)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if _, err := c.Status(t.Context()); (err == nil) != ok {
			t.Errorf("%s: %v", what, err)
		}
	}
	expect("certificate and token", true, first, alice, readerToken)
	expect("no token", false, first, alice, "")
	expect("no client certificate", false, first, identity{}, readerToken)
	expect("an unknown client", false, first, bob, readerToken)

	writeFile(t, a.CertFile, second.cert)
	expect("half a rotation keeps the old certificate", true, first, alice, readerToken)
	writeFile(t, a.KeyFile, second.key)
	expect("the new certificate", true, second, alice, readerToken)
	expect("the old certificate", false, first, alice, readerToken)
	writeFile(t, a.ClientCAFile, bob.cert)
	expect("the new client", true, second, bob, readerToken)
	expect("the old client", false, second, alice, readerToken)

	for host, want := range map[string]int{"orders.example:8642": http.StatusOK, "other.example": http.StatusForbidden} {
		if w := ask(s, "GET /healthz", "Host", host); w.Code != want {
			t.Errorf("host %s: %d, want %d", host, w.Code, want)
		}
	}
}

func TestTLSListenerSpeaksHTTP2(t *testing.T) {
	dir, id := t.TempDir(), newIdentity(t)
	s := start(t, Config{Backend: newBackend(), Listen: "127.0.0.1:0", Access: &Access{
		CertFile: writeFile(t, filepath.Join(dir, "cert"), id.cert), KeyFile: writeFile(t, filepath.Join(dir, "key"), id.key),
	}})
	transport := &http.Transport{ForceAttemptHTTP2: true, TLSClientConfig: &tls.Config{RootCAs: x509.NewCertPool()}}
	transport.TLSClientConfig.RootCAs.AppendCertsFromPEM([]byte(id.cert))
	defer transport.CloseIdleConnections()
	resp, err := (&http.Client{Transport: transport}).Get(s.URL() + "/healthz")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if resp.ProtoMajor != 2 || resp.StatusCode != http.StatusOK {
		t.Errorf("%s %s", resp.Proto, resp.Status)
	}
}
