package redact

import (
	"fmt"
	"log/slog"
	"path"
	"strings"
	"testing"
)

func TestPasswordsAreMasked(t *testing.T) {
	forms := []string{
		"postgres://app:%s@db/orders", "postgresql://:%s@db", "--archive=postgres://a@b:%s@db:5432", "postgres:/app:%s@db",
		"app:%s@db/orders", "postgres:app:%s@db", "jdbc:postgresql://db:5432/x?user=a&password=%s&ssl=true",
		"postgres:///x?sslpassword=%s", "host=db password=%s user=app", "password = '%s a=omega' host=db",
		"PGPASSWORD=%s", "Host=db;Password=%s;Database=x",
	}
	args := []string{"postgres://app:alpha/db", `password=alpha\ a=omega`}
	for _, form := range forms {
		for _, middle := range []string{"", "@", "/", "//", ":", ",", " ", `"`, `\'`, "%40", "#", "?", "&", "é", "\x01"} {
			args = append(args, fmt.Sprintf(form, "alpha"+middle+"omega"))
		}
	}
	for _, arg := range args {
		var out strings.Builder
		w := Writer(&out, []string{arg})
		fmt.Fprintf(w, "%s %[1]q %s %q\n", arg, path.Clean(arg), strings.Split(arg, ","))
		for _, handler := range []slog.Handler{slog.NewTextHandler(w, nil), slog.NewJSONHandler(w, nil)} {
			slog.New(handler).Error(arg, "error", fmt.Errorf("open %q", arg))
		}
		got := out.String() + Args([]string{arg})[0]
		if strings.Contains(got, "alpha") || strings.Contains(got, "omega") || !strings.Contains(out.String(), mask) {
			t.Errorf("%q:\n%s", arg, got)
		}
	}
}

func TestOtherTextIsKept(t *testing.T) {
	for _, arg := range []string{
		"postgres://app@db:5432/x", "postgres://db:5432/x", "postgres://[::1]:5432/x", "sqlite:a@b.db", `C:\mod@v1`,
		"--profile=10/50kB@50/50", "127.0.0.1:80", "HEAD@{1}",
	} {
		if HasPassword(arg) {
			t.Errorf("%q is taken for a password", arg)
		}
	}
	const url = "postgres://postgres:postgres@db/x"
	if got := Text("postgres: open "+url, []string{url}); got != "postgres: open postgres://postgres:xxxxx@db/x" {
		t.Errorf("got %q", got)
	}
}
