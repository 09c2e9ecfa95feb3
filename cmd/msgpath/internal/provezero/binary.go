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
	literals [][]byte // the regions of the binary that can hold string literals
}

// errStripped is returned for a program that cannot be examined.
var errStripped = errors.New("no symbol table: a stripped binary cannot be checked")

// openExecutable reads the program at path.
//
// It separates the string literals from the names of functions and types. A site called relay.validator must be found
// among the literals, which are stored end to end without a separator, so a search for whole words cannot work. But
// the search must not match the name of a function example.org/relay.validator or a type *relay.validator. So the
// places of those names are excluded: .gopclntab, the debug sections and the symbol table for functions, and
// [typeRange] for types.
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
	typesStart, typesEnd := typeRange(symbols)
	if typesStart == 0 || typesStart >= typesEnd {
		return nil, fmt.Errorf("provezero: read %s: the types lie from %#x to %#x: unknown layout",
			path, typesStart, typesEnd)
	}
	for _, s := range f.Sections {
		if s.Flags&elf.SHF_ALLOC == 0 || s.Type != elf.SHT_PROGBITS || strings.HasSuffix(s.Name, ".gopclntab") {
			continue
		}
		data, err := s.Data()
		if err != nil {
			return nil, fmt.Errorf("provezero: read section %s of %s: %w", s.Name, path, err)
		}
		if typesStart >= s.Addr && typesEnd-s.Addr <= uint64(len(data)) {
			x.literals = append(x.literals, data[:typesStart-s.Addr])
			data = data[typesEnd-s.Addr:]
		}
		x.literals = append(x.literals, data)
	}
	return x, nil
}

// typeRange returns the address range of the type descriptors. Go 1.28 gives them a section of their own. In
// Go 1.26 the string literals lie between the descriptors and runtime.etypes, so the range ends at the literals.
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

// countersSymbols returns the symbols of the counters package's functions and data, and of the code that
// the compiler generated for its types, such as instances of generic functions. Type
// metadata is left out: storing a value that contains a Set in an interface makes the
// linker keep the type descriptor of Set.
func (x *executable) countersSymbols(countersPath string) (found []string) {
	for _, s := range x.symbols {
		if strings.Contains(s, countersPath+".") && !strings.HasPrefix(s, "type:") {
			found = append(found, s)
		}
	}
	return found
}

// siteNames returns each name in sites that occurs among the literals with suffix appended.
func (x *executable) siteNames(sites []string, suffix string) (found []string) {
	for _, site := range sites {
		if slices.ContainsFunc(x.literals, func(region []byte) bool { return bytes.Contains(region, []byte(site+suffix)) }) {
			found = append(found, site)
		}
	}
	return found
}
