// Package sponge is a hash that no list names.
package sponge

type State struct{ V uint64 }

func (s *State) Write(p []byte) (int, error) {
	for _, c := range p {
		s.V = s.V*31 + uint64(c)
	}
	return len(p), nil
}

func (s *State) Reset()         { s.V = 0 }
func (s *State) BlockSize() int { return 1 }

type Short struct{ State }

func New() *Short {
	s := new(Short)
	s.Reset()
	return s
}

func (s *Short) Sum(b []byte) []byte { return append(b, byte(s.V)) }
func (s *Short) Size() int           { return 1 }

// Value needs neither Reset nor Sum. Its state has the same address in each call.
//
//go:noinline
func Value(p []byte) uint64 {
	var s State
	s.Write(p[:100])
	s.Write(p[100:])
	return s.V
}

// Indirect is a hash whose own memory never changes.
type Indirect struct{ State *uint64 }

func (s *Indirect) Write(p []byte) (int, error) {
	*s.State += uint64(len(p))
	return len(p), nil
}

func (s *Indirect) Sum(b []byte) []byte { return append(b, byte(*s.State)) }
func (s *Indirect) Reset()              { *s.State = 0 }
func (s *Indirect) Size() int           { return 1 }
func (s *Indirect) BlockSize() int      { return 1 }
