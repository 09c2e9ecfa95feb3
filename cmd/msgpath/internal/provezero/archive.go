package provezero

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
)

// The layout of a Go object file, as cmd/internal/goobj describes it.
const (
	objectMagic = "\x00go120ld"

	// The file consists of blocks. These are their indexes in the header's table of offsets.
	blockSymbolDefs   = 3 // the package's own symbols; the next three blocks have the other defined symbols
	blockHashed64Defs = 4
	blockHashedDefs   = 5
	blockNonPkgDefs   = 6
	blockNonPkgRefs   = 7
	blockRelocIndex   = 11
	blockDataIndex    = 13
	blockRelocs       = 14
	blockData         = 16
	blockRefNames     = 17

	// The size of one entry in the symbol, relocation and RefNames blocks, in bytes.
	symbolSize  = 21
	relocSize   = 23
	refNameSize = 16

	// Kinds of symbols that are functions.
	kindText     = 1
	kindTextFIPS = 2
)

// blockByPkgIndex says which block defines a referenced symbol. A reference is a package index and a symbol index.
// The keys are goobj's predeclared package indexes: PkgIdxNone, PkgIdxHashed64, PkgIdxHashed and PkgIdxSelf.
var blockByPkgIndex = map[int]int{
	1<<31 - 1: blockNonPkgDefs, 1<<31 - 2: blockHashed64Defs, 1<<31 - 3: blockHashedDefs, 1<<31 - 5: blockSymbolDefs,
}

// errUnknownFormat is returned if readArchive cannot parse an archive. compileObjects then falls back to objdump.
var errUnknownFormat = errors.New("unknown object format")

// readArchive reads the archive of a compiled package without disassembling it. Each function is returned as a
// single instruction that holds all its bytes and relocations. readArchive takes milliseconds. objdump takes
// seconds, because it searches all symbols to find the source line of each instruction.
func readArchive(path string) (o object, err error) {
	file, err := os.ReadFile(path)
	if err != nil {
		return o, fmt.Errorf("provezero: %w", err)
	}
	defer func() {
		if recover() != nil { // an offset is out of range
			o, err = object{}, errUnknownFormat
		}
	}()
	file = file[len("!<arch>\n"):]
	for !bytes.HasPrefix(file, []byte("_go_.o ")) {
		size, _ := strconv.Atoi(string(bytes.TrimSpace(file[48:58])))
		file = file[60+size+size%2:]
	}
	_, file, _ = bytes.Cut(file, []byte("\n!\n"))
	if !bytes.HasPrefix(file, []byte(objectMagic)) {
		return o, errUnknownFormat
	}

	uint32At := func(at int) int { return int(binary.LittleEndian.Uint32(file[at:])) }
	stringAt := func(at int) string { return string(file[uint32At(at+4):][:uint32At(at)]) }
	blockStart := func(n int) int { return uint32At(len(objectMagic) + 12 + 4*n) }
	imported := make(map[[2]int]string)
	for at := blockStart(blockRefNames); at < blockStart(blockRefNames+1); at += refNameSize {
		imported[[2]int{uint32At(at), uint32At(at + 4)}] = stringAt(at + 8)
	}
	symbolName := func(pkg, index int) string {
		if n, ok := blockByPkgIndex[pkg]; ok {
			return stringAt(blockStart(n) + index*symbolSize)
		} else if name, ok := imported[[2]int{pkg, index}]; ok {
			return name
		}
		return fmt.Sprint(pkg, index) // no symbol, or a built-in function of the runtime
	}

	o.functions = make(map[string][]instruction)
	for i := range (blockStart(blockNonPkgRefs) - blockStart(blockSymbolDefs)) / symbolSize {
		symbol := blockStart(blockSymbolDefs) + i*symbolSize
		name, kind := stringAt(symbol), file[symbol+10]
		if strings.HasSuffix(name, "..inittask") {
			o.initTaskSize = strconv.Itoa(uint32At(symbol + 13))
		}
		if kind != kindText && kind != kindTextFIPS {
			continue
		}
		name = unusedName(o.functions, name)
		data := file[blockStart(blockData):]
		code := hex.EncodeToString(data[uint32At(blockStart(blockDataIndex)+4*i):uint32At(blockStart(blockDataIndex)+4*i+4)])
		if strings.HasSuffix(name, ".init") && (code == "c3" || strings.TrimRight(code, "0") == "c0035fd6") {
			continue // an init function that only returns; see parseObjdump
		}
		var relocs strings.Builder
		for r := uint32At(blockStart(blockRelocIndex) + 4*i); r < uint32At(blockStart(blockRelocIndex)+4*i+4); r++ {
			at := blockStart(blockRelocs) + r*relocSize // 15 bytes of offset, size, kind and addend, then the symbol
			fmt.Fprintf(&relocs, "%x %q\n", file[at:at+15], symbolName(uint32At(at+15), uint32At(at+19)))
		}
		o.functions[name] = []instruction{{code: code, relocs: relocs.String()}}
	}
	return o, nil
}
