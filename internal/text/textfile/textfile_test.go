package textfile

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestDecode(t *testing.T) {
	for name, data := range map[string]string{
		"plain":           "aµ\nb\n",
		"BOM and CRLF":    "\ufeffaµ\r\nb\r\n",
		"concatenated":    "\ufeffaµ\n\ufeffb\n",
		"CR":              "aµ\rb\r",
		"converted twice": "aµ\r\r\nb\r\r\n",
		"UTF-16LE":        "\xff\xfea\x00\xb5\x00\r\x00\n\x00b\x00\n\x00",
		"UTF-16BE":        "\xfe\xff\x00a\x00\xb5\x00\n\x00b\x00\n",
	} {
		if got, err := Decode([]byte(data)); string(got) != "aµ\nb\n" || err != nil {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
	for data, want := range map[string]string{
		"\xff\xfea\x00b":        "truncated",
		"ab\nc\x00\r\x00\n\x00": "save all of it as UTF-8",
		"a\r\n\xb5\r\n":         "line 2: the text is not UTF-8",
	} {
		if _, err := Decode([]byte(data)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", data, err, want)
		}
	}
	const binaryLog = "log \xb5\xff\x00\n"
	if got, err := DecodeWithLogs([]byte(binaryLog)); string(got) != binaryLog || err != nil {
		t.Errorf("a log that is not text became %q, %v", got, err)
	}
}

func TestLargeFileIsRefused(t *testing.T) {
	f, err := os.Create(filepath.Join(t.TempDir(), "large"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := f.Truncate(MaxSize + 1); err != nil {
		t.Fatal(err)
	}
	if _, err := Read(f.Name()); err == nil || !strings.Contains(err.Error(), "large: the file is longer than 64 MiB") {
		t.Errorf("got %v", err)
	}
}

func TestEndlessPipeIsRefused(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	stdin := os.Stdin
	os.Stdin = r
	t.Cleanup(func() { os.Stdin = stdin; stdinUsed.Store(false); r.Close() })
	go func() {
		defer w.Close()
		for block := make([]byte, 1<<20); ; {
			if _, err := w.Write(block); err != nil {
				return
			}
		}
	}()
	for _, want := range []string{"standard input: the file is longer", "named twice"} {
		if _, err := Read(Stdin); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
