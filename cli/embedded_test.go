package cli_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/admin"
	"github.com/tridentd/tridentd/cli"
	"github.com/tridentd/tridentd/engine"
)

func TestCommandsUnderEngineStartAdviseServer(t *testing.T) {
	t.Parallel()
	const stopped = "no daemon is running"
	p := fromFiles(t)
	p.feed("a")
	p.run()
	if _, stderr := p.exits(1, "status"); !strings.Contains(stderr, stopped) {
		t.Errorf("status of a stopped pipeline: %s", stderr)
	}

	h, err := engine.Start(t.Context(), p.pipeline(), engine.Options{DataDir: p.data()})
	if err != nil {
		t.Fatal(err)
	}
	defer h.Wait()
	defer h.Drain()
	if err := h.WaitCaughtUp(t.Context()); err != nil {
		t.Fatal(err)
	}
	for command, code := range map[string]int{"status": 1, "pause": 1, "resume": 1, "reload": 1, "ledger --follow": 2} {
		_, stderr := p.exits(code, strings.Fields(command)...)
		hasRemedy := strings.Contains(stderr, "admin.NewHandler") && strings.Contains(stderr, "--server")
		if !hasRemedy || strings.Contains(stderr, stopped) {
			t.Errorf("%s: %s", command, stderr)
		}
	}

	// Follow the remedy.
	asOperator := func(*http.Request) admin.Role { return admin.RoleOperator }
	handler, err := admin.NewHandler(h, admin.HandlerOptions{Authorize: asOperator})
	if err != nil {
		t.Fatal(err)
	}
	service := httptest.NewServer(http.StripPrefix("/pipeline", handler))
	defer service.Close()
	defer handler.Close()
	for _, command := range []string{"status", "pause", "resume"} {
		var out strings.Builder
		args := []string{command, "--server", service.URL + "/pipeline"}
		if code := cli.Execute(t.Context(), args, &out, &out, p.pipeline()); code != 0 {
			t.Errorf("%q: exit code %d: %s", args, code, &out)
		}
	}
}
