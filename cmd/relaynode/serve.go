package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"syscall"
	"time"

	"github.com/msgpath/msgpath/cmd/relaynode/internal/rest"
	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/node"
)

// Bounds of the HTTP server. A stream of the REST API sets its own.
const (
	headerTime   = 5 * time.Second
	requestTime  = 20 * time.Second
	answerTime   = 30 * time.Second
	idleTime     = time.Minute
	shutdownTime = 2 * time.Second
	headerBytes  = 64 << 10
)

// serve runs a node and its HTTP server until ctx ends.
func serve(ctx context.Context, o node.Options, h httpOptions, logger *slog.Logger) error {
	s, err := newService(o, h, logger)
	if err != nil {
		return err
	}
	return s.run(ctx)
}

// A service is a node with its HTTP server, if it has one.
type service struct {
	node     *node.Node
	listener net.Listener // nil: no HTTP

	runNode func(context.Context) error
	handler http.Handler
	logger  *slog.Logger
}

// newService makes a node and listens for HTTP. run closes the listener.
func newService(o node.Options, h httpOptions, logger *slog.Logger) (*service, error) {
	o.Logger = logger
	s := &service{logger: logger}
	if h.api != nil {
		api, err := rest.New(o, *h.api)
		if err != nil {
			return nil, err
		}
		s.node, s.runNode, s.handler = api.Node(), api.Run, api
	} else {
		n, err := node.New(o)
		if err != nil {
			return nil, err
		}
		s.node, s.runNode, s.handler = n, n.Run, n.Handler()
	}
	if h.address == "" {
		return s, nil
	}
	var err error
	s.listener, err = h.listen()
	switch taken := isAddressInUse(err); {
	case taken && h.optional:
		logger.Warn("no REST API and no metrics: the default address is in use; give another with --http, or --no-rest", "address", h.address)
	case taken:
		return nil, fmt.Errorf("serve http on %s: %w; give another address with --http", h.address, err)
	case err != nil:
		return nil, fmt.Errorf("serve http on %s: %w", h.address, err)
	}
	return s, nil
}

func isAddressInUse(err error) bool {
	const onWindows = syscall.Errno(10048) // WSAEADDRINUSE, which does not match EADDRINUSE
	return errors.Is(err, syscall.EADDRINUSE) || errors.Is(err, onWindows)
}

func (h httpOptions) listen() (net.Listener, error) {
	l, err := net.Listen("tcp", h.address)
	if err != nil || h.api != nil && h.api.Token != "" {
		return l, err
	}
	if a, ok := l.Addr().(*net.TCPAddr); !ok || !a.IP.IsLoopback() { // localhost may be any address in a hosts file
		return nil, errors.Join(fmt.Errorf("%v is not a loopback address", l.Addr()), l.Close())
	}
	return l, nil
}

// run runs the service until ctx ends or a part fails.
func (s *service) run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stopHTTP := func() error { return nil }
	if s.listener != nil {
		stopHTTP = s.startHTTP(cancel)
	}
	if err := errors.Join(s.runNode(ctx), stopHTTP()); err != nil {
		return err
	}
	s.logger.Info("node stopped")
	return nil
}

// logCounts logs what the node did at each call site.
func logCounts(counts counters.Set, logger *slog.Logger) {
	for _, s := range counters.Load(counts) {
		logger.Info("counted", "site", s.Site, "decodes", s.Decodes, "decoded_bytes", s.DecodedBytes,
			"hashes", s.Hashes, "hashed_bytes", s.HashedBytes, "id_hashes", s.IDHashes,
			"encodes", s.Encodes, "copies", s.Copies, "copied_bytes", s.CopiedBytes)
	}
}

// startHTTP serves on the listener. stop ends the server, after requests under way or
// shutdownTime, and returns its error. A server that ends by itself calls failed.
func (s *service) startHTTP(failed func()) (stop func() error) {
	server := &http.Server{
		Handler:           s.handler,
		ReadHeaderTimeout: headerTime,
		ReadTimeout:       requestTime,
		WriteTimeout:      answerTime,
		IdleTimeout:       idleTime,
		MaxHeaderBytes:    headerBytes,
		ErrorLog:          slog.NewLogLogger(s.logger.Handler(), slog.LevelWarn),
	}
	served := make(chan error, 1)
	go func() {
		defer failed()
		served <- server.Serve(s.listener)
	}()
	s.logger.Info("serving http", "address", s.listener.Addr().String())
	return func() error {
		ctx, cancel := context.WithTimeout(context.Background(), shutdownTime)
		defer cancel()
		err := server.Shutdown(ctx)
		if errors.Is(err, context.DeadlineExceeded) { // a client that does not read
			err = server.Close()
		}
		if serveErr := <-served; !errors.Is(serveErr, http.ErrServerClosed) {
			err = errors.Join(err, fmt.Errorf("serve http: %w", serveErr))
		}
		return err
	}
}
