package main

import (
	"bytes"
	"cmp"
	"context"
	"database/sql"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jedib0t/go-pretty/v6/text"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/delivery/postgres"
	"github.com/msgpath/msgpath/delivery/sqlite"
	"github.com/msgpath/msgpath/internal/redact"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/node"
	"github.com/msgpath/msgpath/verdict"
)

const (
	connectTimeout = 10 * time.Second // unless the URL sets it
	lateAfter      = 10 * time.Minute // age from which a pending message is a problem: peers may take 5 to confirm one
	shownDead      = 20               // dead messages in a list for people
	shownPayload   = 512              // bytes of a payload for people
	pageSize       = 100              // messages in one read or one transaction
	columns        = 80               // of a terminal
)

type deliveryCommand struct {
	Status  deliveryStatusCommand  `cmd:"" help:"Show all queues and what is wrong with them. Exit code 1: something is."`
	Dead    deliveryDeadCommand    `cmd:"" help:"Show dead messages, which nobody tries again; with an id, history and payload."`
	Requeue deliveryRequeueCommand `cmd:"" help:"Let dead messages be tried again."`
	Replay  deliveryReplayCommand  `cmd:"" help:"Let completed messages be handled, or published, once more."`
}

// deliveryDatabase is an application's database, as the command line names it.
type deliveryDatabase struct {
	Database string `arg:"" help:"sqlite:FILE or postgres://USER@HOST/DATABASE (best with the password in PGPASSWORD or ~/.pgpass)."`
	Consumer string `placeholder:"NAME" help:"Only the queues of this consumer. Default: all."`
}

// queues are the queues of an open database.
type queues struct {
	delivery.Operator
	all   []delivery.Status
	close func()
}

// open opens the database and reads the state of its queues. It creates no file and no table.
func (d deliveryDatabase) open(ctx context.Context) (*queues, error) {
	q, err := d.connect(ctx)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", d.shown(), err)
	}
	q.all, err = q.Status(ctx)
	pg, isPg := errors.AsType[*pgconn.PgError](err)
	if isPg && pg.Code == "42P01" || err != nil && strings.Contains(err.Error(), "no such table") {
		err = errors.New("there are no tables of package delivery: no application has used it with this database")
	}
	if err == nil && d.Consumer != "" {
		q.all = slices.DeleteFunc(q.all, func(s delivery.Status) bool { return s.Consumer != d.Consumer })
		if len(q.all) == 0 {
			err = fmt.Errorf("there is no consumer %q", d.Consumer)
		}
	}
	if err != nil {
		q.close()
		return nil, fmt.Errorf("%s: %w", d.shown(), err)
	}
	return q, nil
}

// connect opens the database, which must exist.
func (d deliveryDatabase) connect(ctx context.Context) (*queues, error) {
	if file, ok := strings.CutPrefix(d.Database, "sqlite:"); ok {
		if _, err := os.Stat(file); err != nil {
			return nil, errors.Unwrap(err)
		}
		// sqlite.Open would create the file, or change the settings of another program's database.
		db, err := sql.Open("sqlite", "file:"+url.PathEscape(file)+"?mode=rw&_busy_timeout=10000")
		if err != nil {
			return nil, err
		}
		return &queues{Operator: sqlite.New(db), close: func() { db.Close() }}, nil
	}
	if !strings.HasPrefix(d.Database, "postgres") {
		return nil, errors.New("want sqlite:FILE or postgres://USER@HOST/DATABASE")
	}
	if _, err := node.ArchiveFile(d.Database); err != nil { // says nothing of a password
		return nil, errors.Unwrap(err)
	}
	config, err := pgxpool.ParseConfig(d.Database)
	if err != nil {
		return nil, err
	}
	config.ConnConfig.ConnectTimeout = cmp.Or(config.ConnConfig.ConnectTimeout, connectTimeout)
	pool, err := pgxpool.NewWithConfig(ctx, config)
	if err != nil {
		return nil, err
	}
	return &queues{Operator: postgres.New(pool), close: pool.Close}, nil
}

var needsQuotes = regexp.MustCompile(`[^\w:/.,@%+=-]`)

// shown returns the database as a word for a shell, or DATABASE if it may have a password.
func (d deliveryDatabase) shown() string {
	if redact.HasPassword(d.Database) {
		return "DATABASE"
	}
	if needsQuotes.MatchString(d.Database) {
		return "'" + strings.ReplaceAll(d.Database, "'", `'\''`) + "'"
	}
	return d.Database
}

// tried is a message that was attempted and is not completed.
type tried struct {
	ID           int64     `json:"id"`
	Consumer     string    `json:"consumer"`
	Queue        string    `json:"queue"` // in or out
	Topic        string    `json:"topic"`
	ContentTopic string    `json:"content_topic"`
	Tenant       string    `json:"tenant"`
	Key          string    `json:"key"`
	Attempts     int       `json:"attempts"`
	Due          time.Time `json:"due,omitzero"` // of a message that is not dead
	History      []event   `json:"history"`
	Payload      []byte    `json:"payload"`
}

// event is a delivery.Event in JSON.
type event struct {
	At      time.Time `json:"at"`
	Attempt int       `json:"attempt"`
	What    string    `json:"what"`
	Reason  string    `json:"reason"`
}

func describe(q delivery.Queue, s delivery.Stuck) tried {
	t := tried{
		ID: s.ID, Consumer: q.Consumer, Queue: direction(q), Topic: s.Topic, Tenant: s.Tenant,
		Key: s.Identity.String(), Attempts: s.Attempts, Due: s.Due,
	}
	for _, e := range s.History {
		t.History = append(t.History, event(e))
	}
	m, err := message.Copying.Decode(s.Data) //msgpath:uncounted for an operator, in no node
	if err == nil {
		t.ContentTopic, t.Payload = m.GetContentTopic(), m.GetPayload()
	}
	return t
}

// find returns the message with an id. It returns ID 0 for a message that is completed, waits for
// its first attempt, or does not exist.
func (q *queues) find(ctx context.Context, id int64) (tried, error) {
	for _, s := range q.all {
		for _, dead := range []bool{true, false} {
			found, err := q.Stuck(ctx, s.ID, dead, id-1, 1)
			if err != nil {
				return tried{}, err
			}
			if len(found) > 0 && found[0].ID == id {
				return describe(s.Queue, found[0]), nil
			}
		}
	}
	return tried{}, nil
}

// dead yields the dead messages of a queue.
func (q *queues) dead(ctx context.Context, queue delivery.Queue) iter.Seq2[tried, error] {
	return func(yield func(tried, error) bool) {
		for after, more := int64(0), true; more; {
			page, err := q.Stuck(ctx, queue.ID, true, after, pageSize)
			if err != nil {
				yield(tried{}, err)
				return
			}
			for _, s := range page {
				if !yield(describe(queue, s), nil) {
					return
				}
				after = s.ID
			}
			more = len(page) == pageSize
		}
	}
}

// title returns the name of a queue, as "billing in".
func title(q delivery.Queue) string { return printable(q.Consumer) + " " + direction(q) }

func direction(q delivery.Queue) string {
	if q.Outgoing {
		return "out"
	}
	return "in"
}

// reason returns why the last attempt failed.
func (t tried) reason() string {
	for _, e := range slices.Backward(t.History) {
		if reason := cmp.Or(e.Reason, e.What); e.What != "requeued" && e.What != "replayed" {
			return printable(reason)
		}
	}
	return "the reason is not known"
}

// printable returns s in one line, without characters that control a terminal.
func printable(s string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case unicode.IsSpace(r):
			return ' '
		case unicode.IsPrint(r):
			return r
		}
		return unicode.ReplacementChar
	}, s)
}

type deliveryStatusCommand struct {
	deliveryDatabase
	JSON bool `name:"json" help:"Write JSON, an object for each queue."`
}

// Run prints the queues, a sentence for each problem, and the command to type next.
func (c *deliveryStatusCommand) Run(ctx context.Context, out *output) error {
	q, err := c.open(ctx)
	if err != nil {
		return err
	}
	defer q.close()
	table := [][]string{{"consumer", "queue", "pending", "retries", "dead", "oldest"}}
	var advice strings.Builder
	dead := 0
	for _, s := range q.all {
		problems := []string{} // not null in JSON
		late := s.Pending > 0 && s.Oldest > lateAfter
		if s.Dead > 0 || late {
			out.code = verdict.ExitFailed
		}
		if s.Dead > 0 {
			dead += s.Dead
			problems = append(problems, fmt.Sprintf("%d dead, which nobody tries again", s.Dead))
		}
		if late {
			problems = append(problems, "messages wait for too long. Is the application running, and connected to its peers?")
		}
		if s.Retries > 0 {
			first, err := q.Stuck(ctx, s.ID, false, 0, 1)
			if err != nil {
				return err
			}
			for _, m := range first { // none if it was completed meanwhile
				problems = append(problems, fmt.Sprintf("%d will be tried again. Message %d: %s", s.Retries, m.ID, describe(s.Queue, m).reason()))
			}
		}
		if c.JSON {
			err := json.NewEncoder(out.stdout).Encode(map[string]any{
				"consumer": s.Consumer, "queue": direction(s.Queue), "pending": s.Pending, "retries": s.Retries,
				"dead": s.Dead, "oldest_seconds": s.Oldest.Seconds(), "problems": problems,
			})
			if err != nil {
				return err
			}
		}
		oldest := "-"
		if s.Pending > 0 {
			oldest = s.Oldest.Round(time.Second).String()
		}
		table = append(table, []string{
			printable(s.Consumer), direction(s.Queue), strconv.Itoa(s.Pending), strconv.Itoa(s.Retries), strconv.Itoa(s.Dead), oldest,
		})
		for _, p := range problems {
			fmt.Fprintln(&advice, wrap("", title(s.Queue)+": "+p))
		}
	}
	switch {
	case len(q.all) == 0:
		out.code = verdict.ExitUnexamined
		advice.WriteString("No application has used this database yet.\n")
	case dead > 0:
		fmt.Fprintf(&advice, "\nSee why messages died:\n  msgpath delivery dead %s\n", c.shown())
	case advice.Len() == 0:
		advice.WriteString("Nothing is wrong.\n")
	}
	if c.JSON {
		return nil
	}
	_, err = fmt.Fprintf(out.stdout, "%s\n%s", verdict.Table(table, 2, false), &advice)
	return err
}

type deliveryDeadCommand struct {
	deliveryDatabase
	IDs  []int64 `arg:"" optional:"" name:"id" help:"Show these messages with history and payload, also those that are still tried again."`
	JSON bool    `name:"json" help:"Write JSON, an object for each message."`
}

// Run lists the dead messages, or shows the given ones whole.
func (c *deliveryDeadCommand) Run(ctx context.Context, out *output) error {
	q, err := c.open(ctx)
	if err != nil {
		return err
	}
	defer q.close()
	for _, id := range c.IDs {
		t, err := q.find(ctx, id)
		switch {
		case err != nil:
			return err
		case t.ID == 0:
			out.code = verdict.ExitFailed
			fmt.Fprintf(out.stderr, "msgpath: message %d is not dead, but completed or due, or does not exist\n", id)
		case c.JSON:
			err = t.writeJSON(out.stdout)
		default:
			err = t.write(out.stdout)
		}
		if err != nil {
			return err
		}
	}
	if len(c.IDs) > 0 {
		return nil
	}
	total, listed, first := 0, 0, int64(0)
	for _, s := range q.all {
		total += s.Dead
		for t, err := range q.dead(ctx, s.Queue) {
			if err != nil {
				return err
			}
			if c.JSON {
				if err := t.writeJSON(out.stdout); err != nil {
					return err
				}
				continue
			}
			if listed == shownDead {
				break
			}
			if listed++; listed == 1 {
				first = t.ID
			}
			fmt.Fprintf(out.stdout, "%d  %s %s, %s on %s, after attempt %d:\n%s\n", t.ID, printable(t.Consumer), t.Queue,
				printable(t.ContentTopic), printable(t.Topic), t.Attempts, wrap("    ", t.reason()))
		}
	}
	switch {
	case c.JSON:
	case listed == 0:
		fmt.Fprintln(out.stdout, "No message is dead.")
	default:
		if total > listed {
			fmt.Fprintf(out.stdout, "… and %d more; --json lists all\n", total-listed)
		}
		fmt.Fprintf(out.stdout, "\nHistory and payload of one:\n  msgpath delivery dead %s %d\n"+
			"When the cause is repaired, try them again:\n  msgpath delivery requeue %[1]s --all --reason \"…\"\n", c.shown(), first)
	}
	return nil
}

// wrap returns s in lines that fit a terminal and begin with indent.
func wrap(indent, s string) string {
	lines := strings.Split(text.WrapSoft(s, columns-len(indent)), "\n")
	for i := range lines {
		lines[i] = indent + strings.TrimSpace(lines[i])
	}
	return strings.Join(lines, "\n")
}

func (t tried) writeJSON(w io.Writer) error {
	return json.NewEncoder(w).Encode(t) //msgpath:uncounted for an operator, in no node
}

// write prints everything about a message.
func (t tried) write(w io.Writer) error {
	state := "dead"
	if !t.Due.IsZero() {
		state = "due at " + t.Due.Local().Format(time.DateTime)
	}
	var s strings.Builder
	fmt.Fprintf(&s, "message %d, %s %s: %s after attempt %d\n\n", t.ID, printable(t.Consumer), t.Queue, state, t.Attempts)
	for _, line := range [][2]string{{"topic", t.Topic}, {"content topic", t.ContentTopic}, {"tenant", t.Tenant}, {"key", t.Key}} {
		if line[1] != "" {
			fmt.Fprintf(&s, "%-13s  %s\n", line[0], printable(line[1]))
		}
	}
	s.WriteString("\nhistory\n")
	for _, e := range t.History {
		fmt.Fprintf(&s, "%s  attempt %d  %s\n", e.At.Local().Format(time.DateTime), e.Attempt, e.What)
		if e.Reason != "" {
			fmt.Fprintln(&s, wrap("    ", printable(e.Reason)))
		}
	}
	fmt.Fprintf(&s, "\npayload, %d bytes\n", len(t.Payload))
	shown := t.Payload[:min(len(t.Payload), shownPayload)]
	if utf8.Valid(t.Payload) && !bytes.ContainsFunc(t.Payload, func(r rune) bool { return !unicode.IsPrint(r) && !unicode.IsSpace(r) }) {
		fmt.Fprintf(&s, "%s\n", bytes.ToValidUTF8(shown, nil)) // without half a character at the end
	} else {
		s.WriteString(hex.Dump(shown))
	}
	if len(t.Payload) > shownPayload {
		s.WriteString("… the rest is in --json, as base64\n")
	}
	_, err := io.WriteString(w, s.String()+"\n")
	return err
}

// why is an operator's reason to touch messages.
type why string

// Validate is called by kong.
func (w why) Validate() error {
	if strings.TrimSpace(string(w)) == "" {
		return errors.New("is empty, and you will want to know later")
	}
	return nil
}

type deliveryRequeueCommand struct {
	deliveryDatabase
	IDs    []int64 `arg:"" optional:"" name:"id" help:"Dead messages."`
	All    bool    `help:"Requeue all dead messages."`
	Reason why     `required:"" placeholder:"WHY" help:"Kept in the history of each message."`
}

// Run makes dead messages due.
func (c *deliveryRequeueCommand) Run(ctx context.Context, out *output) error {
	if c.All == (len(c.IDs) > 0) {
		return errors.New("want ids of dead messages, or --all")
	}
	q, err := c.open(ctx)
	if err != nil {
		return err
	}
	defer q.close()
	if !c.All {
		return q.again(ctx, out, c.IDs, c.Reason, q.Requeue, "requeued", "it is completed or due already, or does not exist")
	}
	total := 0
	for _, s := range q.all {
		var ids []int64
		for t, err := range q.dead(ctx, s.Queue) {
			if err != nil {
				return err
			}
			ids = append(ids, t.ID)
		}
		requeued := 0
		for page := range slices.Chunk(ids, pageSize) {
			n, err := q.Requeue(ctx, s.ID, page, string(c.Reason))
			if err != nil {
				return err
			}
			requeued += n
		}
		if requeued > 0 {
			fmt.Fprintf(out.stdout, "%s: %d requeued\n", title(s.Queue), requeued)
		}
		total += requeued
	}
	if total == 0 {
		fmt.Fprintln(out.stdout, "No message is dead.")
	}
	return nil
}

type deliveryReplayCommand struct {
	deliveryDatabase
	IDs    []int64 `arg:"" name:"id" help:"Completed messages. Their effects happen once more."`
	Reason why     `required:"" placeholder:"WHY" help:"Kept in the history of each message."`
}

// Run makes completed messages due.
func (c *deliveryReplayCommand) Run(ctx context.Context, out *output) error {
	q, err := c.open(ctx)
	if err != nil {
		return err
	}
	defer q.close()
	return q.again(ctx, out, c.IDs, c.Reason, q.Replay, "replayed", "its payload is deleted, or it is due already, or does not exist")
}

// again calls act, which is Requeue or Replay, for each message, and prints done or why not. The
// exit code is 1 if act refused a message; unknown says why if nothing is stuck.
func (q *queues) again(ctx context.Context, out *output, ids []int64, reason why,
	act func(ctx context.Context, queue int64, ids []int64, reason string) (int, error), done, unknown string,
) error {
	for _, id := range ids {
		n := 0
		for _, s := range q.all { // an id does not say which queue has the message
			found, err := act(ctx, s.ID, []int64{id}, string(reason))
			if err != nil {
				return err
			}
			n += found
		}
		if n > 0 {
			fmt.Fprintf(out.stdout, "%d: %s\n", id, done)
			continue
		}
		out.code = verdict.ExitFailed
		t, err := q.find(ctx, id)
		if err != nil {
			return err
		}
		because := "it is dead: requeue it"
		if t.ID == 0 {
			because = unknown
		} else if !t.Due.IsZero() {
			because = "it is tried again anyway, at " + t.Due.Local().Format(time.DateTime)
		}
		fmt.Fprintf(out.stdout, "%d: not %s: %s\n", id, done, because)
	}
	return nil
}
