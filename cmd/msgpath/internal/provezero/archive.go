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

	// Blocks, by their position in the header.
	blockSymbols    = 3 // those of the package; the three next blocks have the other defined ones
	blockHashed64   = 4
	blockHashed     = 5
	blockNonPackage = 6
	blockReferenced = 7
	blockRelocIndex = 11
	blockDataIndex  = 13
	blockRelocs     = 14
	blockData       = 16
	blockRefNames   = 17

	symbolSize, relocSize, refNameSize = 21, 23, 16

	kindText, kindTextFIPS = 1, 2
)

// symbolBlocks are the blocks into which the special package indexes point.
var symbolBlocks = map[int]int{1<<31 - 1: blockNonPackage, 1<<31 - 2: blockHashed64, 1<<31 - 3: blockHashed, 1<<31 - 5: blockSymbols}

// errFormat is returned for an archive that only objdump can read.
var errFormat = errors.New("unknown object format")

// readArchive reads the archive of a compiled package without disassembling it: a function is
// one instruction with all its bytes and relocations. It takes milliseconds where objdump, which
// searches all symbols for the line of each instruction, takes seconds.
func readArchive(path string) (o object, err error) {
	file, err := os.ReadFile(path)
	if err != nil {
		return o, fmt.Errorf("provezero: %w", err)
	}
	defer func() {
		if recover() != nil { // an offset is out of range
			o, err = object{}, errFormat
		}
	}()
	for file = file[len("!<arch>\n"):]; !bytes.HasPrefix(file, []byte("_go_.o ")); {
		size, _ := strconv.Atoi(string(bytes.TrimSpace(file[48:58])))
		file = file[60+size+size%2:]
	}
	if _, file, _ = bytes.Cut(file, []byte("\n!\n")); !bytes.HasPrefix(file, []byte(objectMagic)) {
		return o, errFormat
	}

	word := func(at int) int { return int(binary.LittleEndian.Uint32(file[at:])) }
	text := func(at int) string { return string(file[word(at+4):][:word(at)]) }
	block := func(n int) int { return word(len(objectMagic) + 12 + 4*n) }
	imported := make(map[[2]int]string)
	for at := block(blockRefNames); at < block(blockRefNames+1); at += refNameSize {
		imported[[2]int{word(at), word(at + 4)}] = text(at + 8)
	}
	target := func(pkg, index int) string {
		if n, ok := symbolBlocks[pkg]; ok {
			return text(block(n) + index*symbolSize)
		} else if name, ok := imported[[2]int{pkg, index}]; ok {
			return name
		}
		return fmt.Sprint(pkg, index) // nothing, or a function of the runtime
	}

	o.functions = make(map[string][]instruction)
	for i := range (block(blockReferenced) - block(blockSymbols)) / symbolSize {
		symbol := block(blockSymbols) + i*symbolSize
		name, kind := text(symbol), file[symbol+10]
		if strings.HasSuffix(name, "..inittask") {
			o.initTask = strconv.Itoa(word(symbol + 13))
		}
		if kind != kindText && kind != kindTextFIPS {
			continue
		}
		name = unusedName(o.functions, name)
		data := file[block(blockData):]
		code := hex.EncodeToString(data[word(block(blockDataIndex)+4*i):word(block(blockDataIndex)+4*i+4)])
		if strings.HasSuffix(name, ".init") && (code == "c3" || strings.TrimRight(code, "0") == "c0035fd6") {
			continue // it only returns; see parseObjdump
		}
		var relocs strings.Builder
		for r := word(block(blockRelocIndex) + 4*i); r < word(block(blockRelocIndex)+4*i+4); r++ {
			at := block(blockRelocs) + r*relocSize // offset, size, kind and addend, then the symbol
			fmt.Fprintf(&relocs, "%x %q\n", file[at:at+15], target(word(at+15), word(at+19)))
		}
		o.functions[name] = []instruction{{code: code, relocs: relocs.String()}}
	}
	return o, nil
}
