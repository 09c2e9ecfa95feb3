package lint

import (
	"slices"
	"strings"
	"testing"
)

// runsRace stands in for go, the C compiler and gotestsum. As go test, it prints its call and
// the variables that enable the slow and long tests, and exits with $TEST_STATUS.
const runsRace = `case $1 in
	env | tool) echo go ;;
	-E) cat >/dev/null ;;
	--format=*) while [[ $1 != -- ]]; do shift; done; shift; exec "$@" ;;
	test) echo "$call more=$MSGPATH_SLOW_TESTS$MSGPATH_LONG_TESTS"; exit "${TEST_STATUS:-0}" ;;
	esac`

func TestRaceCoversWhatNodeImports(t *testing.T) {
	t.Parallel()
	const imported = "IMPORTED=m/new m/deliverylog m/delivery m/delivery/metrics m/archive/postgres"
	out, _, err := stub(t, "go", runsRace).run(t, "make race", imported, "MSGPATH_SLOW_TESTS=1", "MSGPATH_LONG_TESTS=1")
	notice, out, _ := strings.Cut(out, "\n")
	if !strings.Contains(notice, "takes minutes") {
		t.Errorf("make race begins with %q, want a notice", notice)
	}
	if err != nil || strings.Count(out, "\n") != 1 {
		t.Fatalf("error %v, want one pass:\n%s", err, out)
	}
	words := strings.Fields(out)
	for _, want := range []string{"-race", "-short", "-count=1", "-tags=", "more=", "./node", "m/new", "m/deliverylog"} {
		if !slices.Contains(words, want) {
			t.Errorf("make race lacks %s: %s", want, out)
		}
	}
	for _, needsServer := range []string{"m/delivery", "m/delivery/metrics", "m/archive/postgres"} {
		if slices.Contains(words, needsServer) {
			t.Errorf("make race tests %s: %s", needsServer, out)
		}
	}
}

// "make check" must use the same flags as "make race", or it would compile every dependency again.
func TestMakeCheckIncludesMakeRace(t *testing.T) {
	t.Parallel()
	s := stub(t, "go", "")
	_, race, _ := s.run(t, ".ci/test race")
	_, check, _ := s.run(t, ".ci/test", "MSGPATH_SLOW_TESTS=1")
	inCheck := strings.NewReplacer("-p=4", "-p=2", "module/imported", "./cmd/relaynode ./bench/interleave module/imported")
	if want := inCheck.Replace(race[0]); !slices.Contains(check, want) {
		t.Errorf("make check lacks the pass\n%s\nIt has:\n%s", want, strings.Join(check, "\n"))
	}
}

func TestRaceCanFail(t *testing.T) {
	t.Parallel()
	s := stub(t, "go", runsRace)
	if out, _, err := s.run(t, "make race", "TEST_STATUS=1"); err == nil {
		t.Errorf("make race passes although a test fails:\n%s", out)
	}
	for _, command := range []string{"make race", "MSGPATH_SLOW_TESTS=1 .ci/test"} {
		for _, fault := range []string{"LIST_STATUS=1", "IMPORTED="} {
			out, _, err := s.run(t, command, fault)
			if err == nil || !strings.Contains(out, "cannot list the packages") {
				t.Errorf("%s with %s: error %v, want one about the list:\n%s", command, fault, err, out)
			}
		}
	}
}
