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
	symbols        []string
	literalRegions [][]byte // the regions of the binary that can hold string literals
}

// errStripped is returned for a program that cannot be examined.
var errStripped = errors.New("no symbol table: a stripped binary cannot be checked")

// openExecutable reads the program at path.
//
// It keeps the regions that can hold string literals, for findSiteNames to search for the names of counter sites, such
// as "relay.validator". Literals are stored end to end without a separator, so that search must match substrings. It
// would then also match the name of a function example.org/relay.validator or a type *relay.validator. So the regions
// leave out function names (in .gopclntab, the debug sections and the symbol table) and type names (in [typeRange]).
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
			x.literalRegions = append(x.literalRegions, data[:typesStart-s.Addr])
			data = data[typesEnd-s.Addr:]
		}
		x.literalRegions = append(x.literalRegions, data)
	}
	return x, nil
}

// typeRange returns the address range of the type descriptors. Go 1.27 gives them a section of their own. Go 1.26
// puts the string literals after the descriptors but before runtime.etypes, so the range ends where the literals begin.
func typeRange(symbols []elf.Symbol) (start, end uint64) {
	var literalsStart uint64
	for _, s := range symbols {
		switch s.Name {
		case "runtime.types":
			start = s.Value
		case "runtime.etypes":
			end = s.Value
		case "go:string.*":
			literalsStart = s.Value
		}
	}
	if literalsStart >= start {
		end = min(end, literalsStart)
	}
	return start, end
}

// findSiteNames returns each name in sites for which name+suffix occurs in x.literalRegions.
func (x *executable) findSiteNames(sites []string, suffix string) (found []string) {
	for _, site := range sites {
		hasName := func(region []byte) bool { return bytes.Contains(region, []byte(site+suffix)) }
		if slices.ContainsFunc(x.literalRegions, hasName) {
			found = append(found, site)
		}
	}
	return found
}
