package main

import (
	"encoding/hex"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var updateManual = flag.Bool("update-manual", false, "rewrite the table of nwaku's flags in docs/waku.md")

func TestNwakuFlagsInManual(t *testing.T) {
	const name, head = "../../docs/waku.md", "| flag of nwaku | here |\n|---|---|\n"
	table := head
	for _, c := range nwakuFlagAdvice {
		table += fmt.Sprintf("| `%s` | %s |\n", strings.Join(strings.Fields(c.patterns), "`, `"), c.advice)
	}
	page, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	found := regexp.MustCompile(regexp.QuoteMeta(head) + `(\|.*\n)*`).FindString(string(page))
	if found != "" && *updateManual {
		err = os.WriteFile(name, []byte(strings.Replace(string(page), found, table, 1)), 0o644)
	} else if found != table {
		t.Errorf("%s has another table than nwaku.go: run this test with -update-manual", name)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestNwakuFlagsGetAdvice(t *testing.T) {
	refusal := func(args ...string) string {
		_, err := configure(new(flags), args, io.Discard, io.Discard)
		return fmt.Sprint(err)
	}
	for _, c := range nwakuFlagAdvice {
		for name := range strings.FieldsSeq(strings.ReplaceAll(c.patterns, "*", "x")) {
			if got, want := refusal("--"+name+"=secret"), "--"+name+" is a flag of nwaku: "+strings.ReplaceAll(c.advice, "`", ""); got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		}
		for _, ours := range flagNamePattern.FindAllString(c.advice, -1) {
			if got := refusal(ours); strings.Contains(got, "unknown flag") || strings.Contains(got, "flag of nwaku") {
				t.Errorf("the advice for %s names %s: %s", c.patterns, ours, got)
			}
		}
	}
	if got := refusal("--shard=0", "--filter=true", "--shard=1", "--tcp-port:1"); strings.Count(got, "nwaku") != 2 {
		t.Errorf("two flags of nwaku: %s", got)
	}
	config := filepath.Join(t.TempDir(), "nwaku.toml")
	if err := os.WriteFile(config, []byte("cluster-id = 3\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := refusal("--config", config); !strings.Contains(got, `:1: "cluster-id" is a key of nwaku: use --network waku --cluster N`) {
		t.Error(got)
	}
}

func TestNwakuNodeKey(t *testing.T) {
	// The key pair of the example in EIP-778.
	const private, public = "b71c71a67e1177ad4e901695e1b4b9ee17ae16c6668d313eac2f96dbcda3f291", "03ca634cae0d49acb401d8a4c6b6fe8c55b70d115bf400769cc1400f3258cd3138"
	name := filepath.Join(t.TempDir(), "node.key")
	for text, valid := range map[string]bool{
		private: true, "0x" + strings.ToUpper(private) + "\n": true, "\ufeff" + private + "\r\n": true,
		private[1:]: false, private + "00": false, strings.Repeat("0", 64): false, strings.Repeat("f", 64): false,
	} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		key, _, err := loadIdentity(name)
		if (err == nil) != valid {
			t.Errorf("%q: %v", text, err)
		} else if valid {
			if raw, _ := key.GetPublic().Raw(); hex.EncodeToString(raw) != public {
				t.Errorf("%q: public key %x", text, raw)
			}
		}
	}
	_, err := configure(new(flags), []string{"--identity", private}, io.Discard, io.Discard)
	if got := fmt.Sprint(err); !strings.Contains(got, "not a file name") || strings.Contains(got, private) {
		t.Errorf("the key in place of its file: %s", got)
	}
}
