package perpool

import (
	"context"
	"strings"
	"sync"

	"github.com/msgpath/msgpath/delivery/internal/handling"
)

// Shared is what all watches of a pool have in common. The zero value is ready, and safe for concurrent use.
type Shared struct {
	Credit Credit
	runs   sync.Map // the label of each Run that works on the pool, by its context
}

// Serve notes that the Run from which ctx descends works on the pool.
func (s *Shared) Serve(ctx context.Context) {
	run := handling.RunOf(ctx)
	if run == nil {
		return
	}
	if _, known := s.runs.Load(run); !known { // two workers may both store it
		s.runs.Store(run, handling.RunLabel(run))
		context.AfterFunc(run, func() { s.runs.Delete(run) })
	}
}

// serves reports whether the stack of a profile has the label of such a Run.
func (s *Shared) serves(stack string) bool {
	for _, label := range s.runs.Range {
		if strings.Contains(stack, label.(string)) {
			return true
		}
	}
	return false
}
