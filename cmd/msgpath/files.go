package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/msgpath/msgpath/cmd/internal/trace"
	"github.com/msgpath/msgpath/internal/text/textfile"
	"github.com/msgpath/msgpath/internal/trace/analysis"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/evidence"
	"github.com/msgpath/msgpath/verdict/inbox"
)

const howToGetResult = "name an existing result, such as a trace or the saved output of go test -bench; " +
	"for msgpath's own relay, msgpath bench all writes out/bench.json"

// adviseIfMissing appends advice to err if err says that a file does not exist.
func adviseIfMissing(err error, advice string) error {
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w; %s", err, advice)
	}
	return err
}

// readRuns reads result files, all from one version of the code, into one record. It marks invalid runs as unusable.
func readRuns(names []string) (verdict.Record, error) {
	run, err := verdict.ReadFiles(inputFiles(names)...)
	return evidence.Check(run), adviseIfMissing(err, howToGetResult)
}

// deliveryResults are results of bench inbox and bench sustained, with the name of the file that each run came from.
type deliveryResults struct {
	inbox.Results
	baselineFiles, sustainedFiles []string
}

// readResults is like readRuns, unless the first file is a result of bench inbox or bench sustained. It then returns
// deliveryResults and an empty record. It opens each file only once, because a file may be a pipe.
func readResults(names []string) (verdict.Record, *deliveryResults, error) {
	files := inputFiles(names)
	contents := make(map[string][]byte)
	var delivery *deliveryResults
	for i, file := range files {
		data, err := textfile.Read(file)
		if err != nil {
			return verdict.Record{}, nil, adviseIfMissing(err, howToGetResult)
		}
		contents[file] = data
		text, err := textfile.DecodeWithLogs(data)
		if i == 0 && inbox.IsResult(text) {
			delivery = new(deliveryResults)
		}
		if err == nil && delivery != nil {
			var more inbox.Results
			more, err = inbox.Read(text)
			delivery.Baseline = append(delivery.Baseline, more.Baseline...)
			delivery.Sustained = append(delivery.Sustained, more.Sustained...)
			delivery.baselineFiles = append(delivery.baselineFiles, slices.Repeat([]string{file}, len(more.Baseline))...)
			delivery.sustainedFiles = append(delivery.sustainedFiles, slices.Repeat([]string{file}, len(more.Sustained))...)
		}
		if err != nil && (delivery != nil || !analysis.IsBinary(data)) {
			return verdict.Record{}, nil, fmt.Errorf("%s: %w", textfile.Name(file), err)
		}
	}
	if delivery != nil {
		return verdict.Record{}, delivery, nil
	}
	run, err := verdict.ReadFilesFunc(func(file string) ([]byte, error) { return contents[file], nil }, files...)
	return evidence.Check(run), nil, err
}

// inputFiles returns names with each directory replaced by its bench.json or, if it has none, by its trace files.
func inputFiles(names []string) (files []string) {
	for _, name := range names {
		if info, err := os.Stat(name); err != nil || !info.IsDir() || name == textfile.Stdin {
			files = append(files, name)
			continue
		}
		result := filepath.Join(name, "bench.json")
		traces := trace.Traces(name)
		if _, err := os.Stat(result); err == nil || len(traces) == 0 {
			traces = []string{result}
		}
		files = append(files, traces...)
	}
	return files
}

// prepareOutputFile creates the directory of the named file, and checks that the file can be written. Commands call it
// before they measure anything.
func prepareOutputFile(name string) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	if info, err := os.Stat(name); err == nil && info.IsDir() {
		return fmt.Errorf("%s is a directory, want a file", name)
	}
	if textfile.IsDevice(name) {
		return nil
	}
	f, err := os.CreateTemp(filepath.Dir(name), filepath.Base(name)+".*")
	if err != nil {
		return err
	}
	return errors.Join(f.Close(), os.Remove(f.Name()))
}
