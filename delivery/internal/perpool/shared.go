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
	runs   sync.Map // has a key for the label of each Run that works on the pool
}

// Serve notes that the Run from which ctx descends works on the pool.
func (s *Shared) Serve(ctx context.Context) {
	if label := handling.RunOf(ctx); label != "" {
		if _, known := s.runs.Load(label); !known { // Store would allocate for every claim
			s.runs.Store(label, true)
		}
	}
}

// serves reports whether the stack of a profile has the label of such a Run.
func (s *Shared) serves(stack string) bool {
	for label := range s.runs.Range {
		if strings.Contains(stack, label.(string)) {
			return true
		}
	}
	return false
}
