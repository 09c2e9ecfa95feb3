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
