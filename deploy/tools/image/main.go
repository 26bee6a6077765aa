// Command image packs static Linux builds of tridentd into an OCI image layout. It needs no container engine and no
// base image, and the same arguments always give the same bytes.
//
//	image -license FILE -out DIR -version VERSION -time SECONDS ARCH=BINARY...
//
// For the Dockerfile, it writes only the file system, as a tar archive:
//
//	image -license FILE -out FILE -rootfs BINARY
package main

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

// release is what the images of all architectures share.
type release struct {
	version string
	time    time.Time
	license string // a path
}

func main() {
	out := flag.String("out", "", "where to write the result")
	rootfs := flag.String("rootfs", "", "write only the file system, with this binary")
	version := flag.String("version", "", "the image's tag")
	seconds := flag.Int64("time", 0, "timestamp of the image and its files, in Unix seconds")
	license := flag.String("license", "", "the license file")
	flag.Parse()
	r := release{version: *version, time: time.Unix(*seconds, 0).UTC(), license: *license}
	var err error
	if *rootfs != "" {
		err = r.writeRootfs(*out, *rootfs)
	} else {
		err = r.writeLayout(*out, flag.Args())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "image:", err)
		os.Exit(1)
	}
}

func (r release) writeRootfs(file, binary string) error {
	archive, err := r.rootfs(binary)
	if err != nil {
		return err
	}
	return os.WriteFile(file, archive, 0o644)
}

// writeLayout writes a layout with one tag, which names an index of one image for each build.
func (r release) writeLayout(dir string, builds []string) error {
	if dir == "" || r.version == "" || r.license == "" || len(builds) == 0 {
		return errors.New("-out, -version, -license and at least one ARCH=BINARY are required")
	}
	var index v1.ImageIndex = empty.Index
	for _, build := range builds {
		arch, binary, ok := strings.Cut(build, "=")
		if !ok {
			return fmt.Errorf("%q: expected ARCH=BINARY", build)
		}
		img, err := r.image(arch, binary)
		if err != nil {
			return fmt.Errorf("%s: %w", arch, err)
		}
		index = mutate.AppendManifests(index, mutate.IndexAddendum{
			Add: img, Descriptor: v1.Descriptor{Platform: &v1.Platform{OS: "linux", Architecture: arch}},
		})
	}
	path, err := layout.Write(dir, empty.Index)
	if err != nil {
		return err
	}
	tag := map[string]string{"org.opencontainers.image.ref.name": r.version}
	return path.AppendIndex(index, layout.WithAnnotations(tag))
}

func (r release) image(arch, binary string) (v1.Image, error) {
	archive, err := r.rootfs(binary)
	if err != nil {
		return nil, err
	}
	open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(archive)), nil }
	layer, err := tarball.LayerFromOpener(open, tarball.WithMediaType(types.OCILayer), tarball.WithCompressedCaching)
	if err != nil {
		return nil, err
	}
	base := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	base, err = mutate.ConfigFile(base, &v1.ConfigFile{
		OS: "linux", Architecture: arch, Created: v1.Time{Time: r.time}, RootFS: v1.RootFS{Type: "layers"},
		Config: v1.Config{
			User:       fmt.Sprintf("%d:%[1]d", user),
			Entrypoint: []string{"/usr/bin/tridentd"},
			Env:        []string{"PATH=/usr/bin", "TRIDENTD_DATA_DIR=" + dataDir},
			WorkingDir: dataDir,
			Volumes:    map[string]struct{}{dataDir: {}},
			Labels: map[string]string{
				"org.opencontainers.image.title":    "tridentd",
				"org.opencontainers.image.version":  r.version,
				"org.opencontainers.image.licenses": "Apache-2.0",
			},
		},
	})
	if err != nil {
		return nil, err
	}
	return mutate.Append(base, mutate.Addendum{Layer: layer, History: v1.History{Created: v1.Time{Time: r.time}}})
}
