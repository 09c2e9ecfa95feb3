// Package grpc is a gRPC client and server in one process. BYTES is the size of a request, and
// EXTRA adds work.
package grpc

import (
	"cmp"
	"context"
	"net"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/encoding/gzip"
	health "google.golang.org/grpc/health/grpc_health_v1"
)

var (
	size, _ = strconv.Atoi(cmp.Or(os.Getenv("BYTES"), "4000"))
	extra   = os.Getenv("EXTRA")
)

// service takes any text: the health API saves generating code.
type service struct {
	health.UnimplementedHealthServer
	calls atomic.Int64
	kept  atomic.Pointer[string]
}

func (s *service) Check(_ context.Context, request *health.HealthCheckRequest) (*health.HealthCheckResponse, error) {
	if s.calls.Add(1)%5 == 0 && extra == "copy" {
		s.kept.Store(new(strings.Clone(request.Service)))
	}
	if extra == "alloc" {
		s.kept.Store(new(string))
	}
	return &health.HealthCheckResponse{Status: health.HealthCheckResponse_SERVING}, nil
}

// connect returns a function that makes one call.
func connect(b *testing.B) func() {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	// gRPC copies a message once more if flow control splits it, and its default windows grow by timing.
	const window = 4 << 20
	server := grpc.NewServer(grpc.InitialWindowSize(window), grpc.InitialConnWindowSize(window))
	health.RegisterHealthServer(server, new(service))
	go server.Serve(listener)
	b.Cleanup(server.Stop)
	options := []grpc.DialOption{grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy()}
	if extra == "gzip" {
		options = append(options, grpc.WithDefaultCallOptions(grpc.UseCompressor(gzip.Name)))
	}
	conn, err := grpc.NewClient("passthrough:///"+listener.Addr().String(), options...)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { conn.Close() })
	client, request := health.NewHealthClient(conn), &health.HealthCheckRequest{Service: strings.Repeat("s", size)}
	return func() {
		if _, err := client.Check(b.Context(), request); err != nil {
			b.Error(err)
		}
	}
}

func BenchmarkOneByOne(b *testing.B) {
	call := connect(b)
	for b.Loop() {
		call()
	}
}

func BenchmarkParallel(b *testing.B) {
	call := connect(b)
	b.SetParallelism(4)
	b.RunParallel(func(next *testing.PB) {
		for next.Next() {
			call()
		}
	})
}
