package archive

import (
	"context"
	"errors"
	"testing"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
)

func TestFlushWaitsForStored(t *testing.T) {
	called, proceed := make(chan struct{}), make(chan struct{})
	a, err := New(NewMemory(), Options{Stored: func(*message.Envelope, error) { close(called); <-proceed }})
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	env, err := message.Seal(counters.Set{}, message.Format{}, "orders", &pb.WakuMessage{ContentTopic: "/a/1/b/c"}, counters.Site{})
	if err == nil {
		err = a.Store(t.Context(), env)
	}
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = a.Run(t.Context()) }()
	<-called
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := a.Flush(ended); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v before Stored has returned", err)
	}
	close(proceed)
	if err := a.Flush(t.Context()); err != nil {
		t.Error(err)
	}
}
