package main

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

const (
	orders = "CREATE TABLE orders (id bigint, customer text, amount bigint, at timestamptz) WITH (%s);\n"
	totals = "CREATE MATERIALIZED VIEW totals AS SELECT customer, count(id) AS n, sum(amount) AS amount, max(at) AS last " +
		"FROM orders GROUP BY customer;\n"
)

// appendOrder appends an order as a line of JSON.
func appendOrder(dst []byte, id int) []byte {
	at := time.Unix(1_790_000_000+int64(id/100), 0).UTC().Format(time.RFC3339)
	return fmt.Appendf(dst, `{"id":%d,"customer":"customer-%d","amount":%d,"at":%q}`+"\n", id, id*7919%10_000, amountOf(id), at)
}

func amountOf(id int) int { return id * 31 % 1000 }

// pipeline is a file in a directory of its own.
type pipeline struct {
	*bench
	file string
}

// newPipeline declares the table orders with some options, and then further statements.
func (b *bench) newPipeline(options, statements string) (*pipeline, error) {
	dir, err := os.MkdirTemp(b.dir, "pipeline-")
	if err != nil {
		return nil, err
	}
	p := &pipeline{b, filepath.Join(dir, "orders.sql")}
	return p, os.WriteFile(p.file, fmt.Appendf(nil, orders+"%s", options, statements), 0o600)
}

func (p *pipeline) command(name string, args ...string) *exec.Cmd {
	return exec.CommandContext(p.ctx, cmp.Or(os.Getenv("TRIDENTD"), "tridentd"), append([]string{name, p.file}, args...)...)
}

func cpuOf(cmd *exec.Cmd) float64 {
	return (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds()
}

// drain runs the pipeline until it has caught up, and returns its CPU seconds.
func (p *pipeline) drain() (float64, error) {
	cmd := p.command("run", "--until", "caught-up", "--listen", "off")
	if out, err := cmd.CombinedOutput(); err != nil {
		return 0, fmt.Errorf("%w: %s", err, out)
	}
	return cpuOf(cmd), nil
}

// check compares the view totals with the first orders.
func (p *pipeline) check(records int) error {
	amount := 0
	for id := range records {
		amount += amountOf(id)
	}
	out, err := p.command("query", "--sql", "SELECT sum(n) AS n, sum(amount) AS amount FROM totals", "--format", "csv").CombinedOutput()
	if want := fmt.Sprintf("n,amount\n%d,%d\n", records, amount); err != nil || string(out) != want {
		return errors.Join(err, fmt.Errorf("the totals are %q, and should be %q", out, want))
	}
	return nil
}

// backlog returns a measurement of the CPU for all orders from a source.
func (b *bench) backlog(options string) func() (float64, error) {
	return func() (float64, error) {
		p, err := b.newPipeline(options, totals)
		if err != nil {
			return 0, err
		}
		cpu, err := p.drain()
		return cpu, cmp.Or(err, p.check(b.records))
	}
}

// serve runs the pipeline while send sends it orders, and then until it has caught up. It returns the CPU seconds of both.
func (p *pipeline) serve(send func(url string) (records int, _ error)) (float64, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return 0, err
	}
	address := l.Addr().String()
	if err := l.Close(); err != nil {
		return 0, err
	}
	cmd := p.command("run", "--listen", address)
	if err := cmd.Start(); err != nil {
		return 0, err
	}
	for !isReady(p.ctx, address) && p.ctx.Err() == nil {
		time.Sleep(10 * time.Millisecond)
	}
	records, err := send("http://" + address + "/api/v1/sources/orders")
	if err := errors.Join(err, cmd.Process.Signal(os.Interrupt), cmd.Wait()); err != nil {
		return 0, err
	}
	rest, err := p.drain()
	return cpuOf(cmd) + rest, cmp.Or(err, p.check(records))
}

// startServer starts one of scripts/servers, and returns its address and the function that stops it.
func (b *bench) startServer(name string) (address string, stop func(), _ error) {
	script := func(action string, args ...string) *exec.Cmd {
		cmd := exec.Command("scripts/servers/"+name+".sh", append([]string{action, "--dir", filepath.Join(b.dir, name)}, args...)...)
		cmd.Stderr = os.Stderr
		return cmd
	}
	stop = func() { _ = script("stop").Run() } // the script prints its error
	if err := script("start", "--port", "auto").Run(); err != nil {
		return "", stop, err
	}
	out, err := script("address").Output()
	return strings.TrimSpace(string(out)), stop, err
}

// brokerCPU returns the CPU seconds that the Kafka broker has used.
func (b *bench) brokerCPU() (float64, error) {
	files, _ := filepath.Glob(filepath.Join(b.dir, "kafka", "node-*", "kafka.pid")) // the pattern is valid
	if len(files) != 1 {
		return 0, errors.New("the broker has no pid file")
	}
	pid, err := os.ReadFile(files[0])
	if err != nil {
		return 0, err
	}
	stat, err := os.ReadFile("/proc/" + strings.TrimSpace(string(pid)) + "/stat")
	if err != nil {
		return 0, err
	}
	const ticksPerSecond = 100
	fields := strings.Fields(string(stat))
	user, userErr := strconv.ParseFloat(fields[13], 64)
	system, systemErr := strconv.ParseFloat(fields[14], 64)
	return (user + system) / ticksPerSecond, errors.Join(userErr, systemErr)
}
