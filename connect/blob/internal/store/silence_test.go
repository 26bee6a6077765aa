package store

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/bucket"
)

// slowDriver is the client of a server in memory, which pauses before a response and before each byte of its body.
type slowDriver struct {
	Driver
	beforeResponse, beforeByte time.Duration
}

func (d slowDriver) serve(conn net.Conn) {
	http.ReadRequest(bufio.NewReader(conn))
	pause := d.beforeResponse
	for _, part := range []string{"HTTP/1.0 200 OK\r\nContent-Length: 3\r\n\r\n", "a", "b", "c"} {
		conn.SetReadDeadline(time.Now().Add(pause))
		conn.Read(make([]byte, 1)) // it returns early if the client leaves
		io.WriteString(conn, part)
		pause = d.beforeByte
	}
}

func (d slowDriver) Open(ctx context.Context, _ string) (io.ReadCloser, error) {
	transport := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		go d.serve(server)
		return client, nil
	}}
	request, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://bucket.invalid/", nil)
	response, err := transport.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	return response.Body, nil
}

func (d slowDriver) Delete(ctx context.Context, key string) error {
	body, err := d.Open(ctx, key)
	if err != nil {
		return err
	}
	return body.Close()
}

func (d slowDriver) List(ctx context.Context, _ Query) ([]bucket.Object, []string, error) {
	return nil, nil, errors.Join(d.Delete(ctx, "page 1"), d.Delete(ctx, "page 2"))
}

func (d slowDriver) Create(ctx context.Context, _ string, r io.Reader) error {
	err := d.Delete(ctx, "begin")
	io.Copy(io.Discard, r)
	return errors.Join(err, d.Delete(ctx, "complete"))
}

type slowReader struct{ io.Reader }

func (r slowReader) Read(p []byte) (int, error) {
	time.Sleep(time.Hour)
	return r.Reader.Read(p)
}

func TestSilenceIsLimitedButNotWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		read := func(b *Bucket) error {
			r, err := b.Open(ctx, "k")
			if err == nil {
				defer r.Close()
				_, err = io.ReadAll(slowReader{r})
			}
			return err
		}
		callAll := func(b *Bucket) []error {
			_, err := b.Objects(ctx, "")
			return []error{err, read(b), b.Create(ctx, "k", slowReader{strings.NewReader("abc")}), b.Delete(ctx, "k")}
		}
		const slow, never = maxSilence - time.Second, 24 * time.Hour
		if err := errors.Join(callAll(New(slowDriver{nil, slow, slow}, "slow"))...); err != nil {
			t.Error(err)
		}
		withinBody := read(New(slowDriver{nil, 0, never}, "silent"))
		for i, err := range append(callAll(New(slowDriver{nil, never, 0}, "silent")), withinBody) {
			if !errors.Is(err, errSilent) || batch.KindOf(err) != batch.Transient {
				t.Errorf("call %d: %v", i, err)
			}
		}
	})
}
