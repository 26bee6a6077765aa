package kafka

import (
	"io"
	"net"
	"sync"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A new client starts with a random broker of the list, so about half of these meet the dead one first.
func TestClientsPassOverADeadBrokerBehindAProxy(t *testing.T) {
	fake, err := kfake.NewCluster(kfake.NumBrokers(1))
	if err != nil {
		t.Fatal(err)
	}
	defer fake.Close()
	proxy, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer proxy.Close()
	go func() {
		for conn, err := proxy.Accept(); err == nil; conn, err = proxy.Accept() {
			conn.(*net.TCPConn).CloseWrite()
			io.Copy(io.Discard, conn) // closing with unread data would reset the connection
			conn.Close()
		}
	}()
	opts, err := Config{Brokers: append(fake.ListenAddrs(), proxy.Addr().String())}.ClientOptions(hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	var clients sync.WaitGroup
	for range 30 {
		clients.Go(func() {
			client, err := kgo.NewClient(opts...)
			if err == nil {
				defer client.Close()
				_, err = kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), client)
			}
			if err != nil {
				t.Error(err)
			}
		})
	}
	clients.Wait()
}
