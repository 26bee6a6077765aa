package main

import (
	"archive/tar"
	"bytes"
	"encoding/pem"
	"fmt"
	"os"
	"strings"

	"golang.org/x/crypto/x509roots/fallback/bundle"
)

const (
	user    = 65532 // user and group; numeric, so that Kubernetes can verify runAsNonRoot
	dataDir = "/var/lib/tridentd"
)

// entry is a file, or a directory if its path ends in a slash.
type entry struct {
	path    string
	mode    int64
	owner   int
	content []byte
}

// rootfs returns the image's whole file system as a tar archive.
func (r release) rootfs(binary string) ([]byte, error) {
	program, err := os.ReadFile(binary)
	if err != nil {
		return nil, err
	}
	license, err := os.ReadFile(r.license)
	if err != nil {
		return nil, err
	}
	passwd := fmt.Appendf(nil, "tridentd:x:%d:%[1]d::%s:/sbin/nologin\n", user, dataDir)
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	for _, e := range []entry{
		{path: "/etc/", mode: 0o755},
		{path: "/etc/group", mode: 0o644, content: fmt.Appendf(nil, "tridentd:x:%d:\n", user)},
		{path: "/etc/passwd", mode: 0o644, content: passwd},
		{path: "/etc/ssl/", mode: 0o755},
		{path: "/etc/ssl/certs/", mode: 0o755},
		{path: "/etc/ssl/certs/ca-certificates.crt", mode: 0o644, content: rootCertificates()},
		{path: "/tmp/", mode: 0o1777},
		{path: "/usr/", mode: 0o755},
		{path: "/usr/bin/", mode: 0o755},
		{path: "/usr/bin/tridentd", mode: 0o755, content: program},
		{path: "/usr/share/", mode: 0o755},
		{path: "/usr/share/licenses/", mode: 0o755},
		{path: "/usr/share/licenses/tridentd/", mode: 0o755},
		{path: "/usr/share/licenses/tridentd/LICENSE", mode: 0o644, content: license},
		{path: "/var/", mode: 0o755},
		{path: "/var/lib/", mode: 0o755},
		{path: dataDir + "/", mode: 0o755, owner: user},
	} {
		// The writer derives the type from the trailing slash.
		err := w.WriteHeader(&tar.Header{
			Name: strings.TrimPrefix(e.path, "/"), Mode: e.mode, Uid: e.owner, Gid: e.owner,
			Size: int64(len(e.content)), ModTime: r.time,
		})
		if err != nil {
			return nil, err
		}
		if _, err := w.Write(e.content); err != nil {
			return nil, err
		}
	}
	if err := w.Close(); err != nil {
		return nil, err
	}
	return archive.Bytes(), nil
}

// rootCertificates returns Mozilla's root certificates in the version that go.mod pins. Those of the build machine
// would differ between builds and could include private ones.
func rootCertificates() []byte {
	var out []byte
	for root := range bundle.Roots() {
		if root.Constraint == nil { // PEM cannot express that a root is distrusted after a date
			out = append(out, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate})...)
		}
	}
	return out
}
