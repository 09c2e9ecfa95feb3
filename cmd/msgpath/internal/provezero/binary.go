package provezero

import (
	"bytes"
	"debug/elf"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// An executable is a linked Go program with symbols.
type executable struct {
	symbols  []string
	literals [][]byte // the regions in which string literals lie
}

// errStripped is returned for a program that cannot be examined.
var errStripped = errors.New("no symbol table: a stripped binary cannot be checked")

// openExecutable reads the program at path.
//
// A site called relay.validator must be found in the pool of literals, where strings
// lie end to end without a separator, so that no rule about word boundaries works. It
// must not be found in the name of a function example.org/relay.validator or a type
// *relay.validator. Those names lie apart: functions in .gopclntab, debug sections and
// the symbol table, types in [typeRange].
func openExecutable(path string) (*executable, error) {
	f, err := elf.Open(path)
	if err != nil {
		return nil, fmt.Errorf("provezero: open binary: %w", err)
	}
	defer f.Close()
	symbols, err := f.Symbols()
	if errors.Is(err, elf.ErrNoSymbols) {
		err = errStripped
	}
	if err != nil {
		return nil, fmt.Errorf("provezero: read symbols of %s: %w", path, err)
	}
	x := new(executable)
	for _, s := range symbols {
		x.symbols = append(x.symbols, s.Name)
	}
	types, typesEnd := typeRange(symbols)
	if types == 0 || types >= typesEnd {
		return nil, fmt.Errorf("provezero: read %s: the types lie from %#x to %#x: unknown layout", path, types, typesEnd)
	}
	for _, s := range f.Sections {
		if s.Flags&elf.SHF_ALLOC == 0 || s.Type != elf.SHT_PROGBITS || strings.HasSuffix(s.Name, ".gopclntab") {
			continue
		}
		data, err := s.Data()
		if err != nil {
			return nil, fmt.Errorf("provezero: read section %s of %s: %w", s.Name, path, err)
		}
		if types >= s.Addr && typesEnd-s.Addr <= uint64(len(data)) {
			x.literals = append(x.literals, data[:types-s.Addr])
			data = data[typesEnd-s.Addr:]
		}
		x.literals = append(x.literals, data)
	}
	return x, nil
}

// typeRange returns the addresses of the type descriptors. Go 1.28 gives them a section of their own. In
// Go 1.26 the string literals follow them, before the symbol that marks their end.
func typeRange(symbols []elf.Symbol) (start, end uint64) {
	var literals uint64
	for _, s := range symbols {
		switch s.Name {
		case "runtime.types":
			start = s.Value
		case "runtime.etypes":
			end = s.Value
		case "go:string.*":
			literals = s.Value
		}
	}
	if literals >= start {
		end = min(end, literals)
	}
	return start, end
}

// countersSymbols returns the functions and data of the counters package, and what
// the compiler made for its types, such as instances of generic functions. Type
// metadata is left out: an interface that holds a value with a Set in it makes the
// linker describe the Set.
func (x *executable) countersSymbols(counters string) (found []string) {
	for _, s := range x.symbols {
		if strings.Contains(s, counters+".") && !strings.HasPrefix(s, "type:") {
			found = append(found, s)
		}
	}
	return found
}

// siteNames returns the names of sites that are among the literals, followed by suffix.
func (x *executable) siteNames(sites []string, suffix string) (found []string) {
	for _, site := range sites {
		if slices.ContainsFunc(x.literals, func(region []byte) bool { return bytes.Contains(region, []byte(site+suffix)) }) {
			found = append(found, site)
		}
	}
	return found
}
