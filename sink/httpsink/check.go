package httpsink

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
)

// checkTimeout bounds a check.
const checkTimeout = 8 * time.Second

// Check probes the service with a HEAD request. It sends no data, and other methods may get a different response.
func Check(ctx context.Context, cfg Config) []doctor.Finding {
	subject := "http sink " + cfg.Sink
	fail := func(err error) []doctor.Finding { return []doctor.Finding{doctor.Of(subject, err)} }
	if err := cfg.Validate(); err != nil {
		return fail(err)
	}
	cfg.Timeout = min(cfg.Timeout, checkTimeout)
	client, err := cfg.client()
	if err != nil {
		return fail(err)
	}
	defer client.CloseIdleConnections()
	header, err := cfg.header()
	if err != nil {
		return fail(err)
	}
	header.Del("Content-Type")
	ctx, cancel := context.WithTimeout(ctx, cfg.Timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodHead, cfg.URL, http.NoBody)
	if err != nil {
		return fail(configError("correct the settings", "%w", err))
	}
	req.Header = header
	resp, err := client.Do(req)
	if err != nil {
		return fail(cfg.unanswered(http.MethodHead, err))
	}
	defer resp.Body.Close()
	f := doctor.Finding{Subject: subject, Text: fmt.Sprintf("%s can be reached; records are sent there at least once", cfg.place())}
	switch s := resp.StatusCode; {
	case s == http.StatusUnauthorized, s == http.StatusForbidden, s == http.StatusProxyAuthRequired:
		f.Level = doctor.Warn
		f.Code = batch.CodeUnauthorized
		f.Remedy = "make sure that the service accepts these credentials"
	case s >= 500 && s != http.StatusNotImplemented:
		f.Level = doctor.Warn
		f.Code = batch.CodeUnavailable
		f.Remedy = "check the service"
	}
	if f.Level != doctor.OK {
		f.Text = fmt.Sprintf("%s answers a HEAD request with %s", cfg.place(), resp.Status)
	}
	return []doctor.Finding{f}
}
