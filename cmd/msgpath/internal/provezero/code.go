package provezero

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// An instruction is one machine instruction, without its address and source line.
type instruction struct {
	code   string // bytes in hexadecimal; the bytes that a relocation fills in are still zero
	relocs string // kind and symbol of each relocation
	text   string // the disassembly, for reports
}

// An object is the compiled code of one package.
type object struct {
	functions    map[string][]instruction
	initTaskSize string // size of the init task, which lists the init functions; "" if there is none
}

// unusedName returns name, with a number appended if functions already has that key. Several functions can share a
// name: in Go 1.28, inlining gives all copies of a function literal the same one. The numbers keep them apart, so that
// the second copy in one build is compared with the second copy in the other.
func unusedName(functions map[string][]instruction, name string) string {
	numbered := name
	for n := 2; ; n++ {
		if _, isTaken := functions[numbered]; !isTaken {
			return numbered
		}
		numbered = fmt.Sprintf("%s.#%d", name, n)
	}
}

var initTaskLine = regexp.MustCompile(`(?m)^\s*[0-9a-f]+\s+(\d+)\s+D\s+.*\.\.inittask$`)

// compileObjects compiles the import paths pkgs in each build, and returns for each build the objects by import
// path. It tries the fast readArchive first. If that fails or finds no code, or if the first two builds differ, it
// disassembles all builds, so that differences can be reported by instruction.
func (g goTool) compileObjects(ctx context.Context, pkgs []string, builds ...build) ([]map[string]object, error) {
	var archives []map[string]string
	for _, b := range builds {
		compiled, err := g.compileArchives(ctx, b, pkgs)
		if err != nil && len(b.overlay) > 0 {
			err = fmt.Errorf("%w (the reference is the source without counting)", err)
		}
		if err != nil {
			return nil, err
		}
		archives = append(archives, compiled)
	}
	readAll := func(reader func(string) (object, error)) (objects []map[string]object, err error) {
		for i := range builds {
			objects = append(objects, make(map[string]object))
			for _, pkg := range pkgs {
				if objects[i][pkg], err = reader(archives[i][pkg]); err != nil {
					return nil, err
				}
			}
		}
		return objects, nil
	}
	objects, err := readAll(readArchive)
	hasCode := func(pkg string) bool { return len(objects[0][pkg].functions) > 0 }
	differs := func(pkg string) bool { return len(compare(objects[0][pkg], objects[1][pkg]).differences) > 0 }
	if err == nil && slices.ContainsFunc(pkgs, hasCode) && !slices.ContainsFunc(pkgs, differs) {
		return objects, nil
	}
	return readAll(func(archive string) (object, error) { return g.disassemble(ctx, archive) })
}

// disassemble reads the archive of a compiled package with objdump.
func (g goTool) disassemble(ctx context.Context, archive string) (o object, err error) {
	code, err := g.run(ctx, build{}, g.objdump, archive)
	if err != nil {
		return o, err
	}
	if o.functions, err = parseObjdump(code); err != nil {
		return o, fmt.Errorf("provezero: disassemble %s: %w", archive, err)
	}
	symbols, err := g.run(ctx, build{}, g.nm, "-size", archive)
	if m := initTaskLine.FindStringSubmatch(symbols); m != nil {
		o.initTaskSize = m[1]
	}
	return o, err
}

// These patterns match the output of go tool objdump.
var (
	functionHeaderLine = regexp.MustCompile(`^TEXT (.*)\(SB\)(?: .*)?$`)
	instructionLine    = regexp.MustCompile(`^  \S+:-?\d+\t+0x[0-9a-f]+\t+([0-9a-f]+)\t+(.*)$`)
	relocStart         = regexp.MustCompile(`\t\[-?\d+:-?\d+\]R_`)
)

// parseObjdump parses what go tool objdump prints for an archive, and returns the instructions by function name. One
// instruction may span several lines, because a relocation that refers to a string prints the string's content.
//
// An init function that only returns is left out. The compiler emits one if all the variables that it had to
// initialize have size 0. The package's init task (its list of init functions) omits such a function, so it is not
// linked. compare checks the size of the init task separately.
func parseObjdump(out string) (map[string][]instruction, error) {
	functions := make(map[string][]instruction)
	var name string
	for line := range strings.Lines(out) {
		line = strings.TrimSuffix(line, "\n")
		if m := functionHeaderLine.FindStringSubmatch(line); m != nil {
			name = unusedName(functions, m[1])
			functions[name] = nil
			continue
		}
		body := functions[name]
		if m := instructionLine.FindStringSubmatch(line); m != nil && name != "" {
			in := instruction{code: m[1], text: m[2]}
			if at := relocStart.FindStringIndex(in.text); at != nil {
				in.text, in.relocs = in.text[:at[0]], in.text[at[0]:]
			}
			in.text = strings.TrimSpace(in.text)
			functions[name] = append(body, in)
		} else if len(body) > 0 && body[len(body)-1].relocs != "" {
			body[len(body)-1].relocs += "\n" + line
		} else if line != "" {
			return nil, fmt.Errorf("cannot read line %q", line)
		}
	}
	for name, body := range functions {
		for i := range body {
			body[i].relocs = strings.TrimSpace(body[i].relocs)
		}
		for len(body) > 0 && isPadding(body[len(body)-1]) {
			body = body[:len(body)-1]
		}
		functions[name] = body
		if strings.HasSuffix(name, ".init") && len(body) == 1 && body[0].text == "RET" {
			delete(functions, name)
		}
	}
	return functions, nil
}

// isPadding reports whether in consists of the zero bytes that pad a function.
func isPadding(in instruction) bool {
	return in.text == "?" && strings.Trim(in.code, "0") == "" && in.relocs == ""
}

// A comparison is the result of comparing two compilations of one package.
type comparison struct {
	functionCount int               // number of functions in either compilation
	codeBytes     int               // size of the machine code of the actual source
	differences   map[string]string // a description of the difference, by function name
}

// compare compares actual, which was compiled from the unmodified source, with reference, which was compiled from the
// source with all counting removed.
func compare(actual, reference object) comparison {
	c := comparison{differences: make(map[string]string)}
	if actual.initTaskSize != reference.initTaskSize {
		c.differences["init task"] = fmt.Sprintf("%s bytes, without the calls %s",
			actual.initTaskSize, reference.initTaskSize)
	}
	names := maps.Clone(actual.functions)
	maps.Copy(names, reference.functions)
	for name := range names {
		got, inActual := actual.functions[name]
		want, inReference := reference.functions[name]
		c.functionCount++
		for _, in := range got {
			c.codeBytes += len(in.code) / 2
		}
		if !inActual {
			c.differences[name] = "only in the reference, where something was not inlined"
			continue
		}
		if !inReference {
			c.differences[name] = "only in the real source, not in the reference"
			continue
		}
		for i := range min(len(got), len(want)) {
			if got[i].code != want[i].code || got[i].relocs != want[i].relocs {
				c.differences[name] = fmt.Sprintf("instruction %d of %d is %q, without the calls %q (%d instructions)",
					i+1, len(got), got[i].text+" "+got[i].relocs, want[i].text+" "+want[i].relocs, len(want))
				break
			}
		}
		if c.differences[name] == "" && len(got) != len(want) {
			c.differences[name] = fmt.Sprintf("%d instructions, without the calls %d", len(got), len(want))
		}
	}
	return c
}

// lines returns a line for each function that differs.
func (c comparison) lines() (lines []string) {
	for _, name := range slices.Sorted(maps.Keys(c.differences)) {
		lines = append(lines, name+": "+c.differences[name])
	}
	return lines
}
