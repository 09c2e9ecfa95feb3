package store

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/message"
)

// check refuses a request beyond the limits.
func (r Request) check() error {
	switch {
	case len(r.ContentTopics) > archive.MaxContentTopics:
		return refuse(StatusFailed, "too many content topics: %d, at most %d", len(r.ContentTopics), archive.MaxContentTopics)
	case slices.Contains(r.ContentTopics, ""):
		return refuse(StatusBadRequest, "a content topic is empty")
	case len(r.Hashes) > MaxHashes:
		return refuse(StatusBadRequest, "too many hashes: %d, at most %d", len(r.Hashes), MaxHashes)
	}
	return nil
}

// A listing is the keys of a page, with sizes if the page is to have data.
type listing struct {
	rows []listed // ascending
	more bool     // further rows match in the request's direction
}

type listed struct {
	key  message.Key
	size int64
}

// list finds the page that r asks for, without reading a message.
func list(ctx context.Context, a *archive.Archive, r Request) (listing, error) {
	if r.Start != nil && r.End != nil && *r.Start > *r.End { // no error in nwaku
		return listing{}, nil
	}
	q := archive.Query{
		Sizes: r.IncludeData, Topic: r.PubsubTopic, ContentTopics: r.ContentTopics, Start: r.Start,
		Forward: r.Forward, Limit: int(min(cmp.Or(r.Limit, archive.DefaultPage), archive.MaxPage)),
	}
	if r.End != nil && *r.End < math.MaxInt64 {
		q.End = new(*r.End + 1) // the archive excludes its end
	}
	if r.Cursor != nil {
		q.Cursor = r.Cursor[:]
	}
	// The archive takes fewer hashes at once than a request may have.
	var l listing
	for rest, first := r.Hashes, true; first || len(rest) > 0; first = false {
		n := min(len(rest), archive.MaxHashes)
		q.Hashes, rest = rest[:n], rest[n:]
		page, err := a.Query(ctx, q)
		if errors.Is(err, archive.ErrCursor) {
			return listing{}, refuse(StatusFailed, "cursor not found: no stored message has the hash %v", r.Cursor)
		}
		if err != nil {
			return listing{}, err
		}
		for _, row := range page.Rows {
			l.rows = append(l.rows, listed{row.Key, row.Size})
		}
		l.more = l.more || page.Cursor != nil
	}
	return l.cut(q.Limit, r.Forward), nil
}

// cut returns the first limit distinct rows of l in a direction.
func (l listing) cut(limit int, forward bool) listing {
	slices.SortFunc(l.rows, func(a, b listed) int { return a.key.Compare(b.key) })
	l.rows = slices.Compact(l.rows)
	switch {
	case len(l.rows) <= limit:
		return l
	case forward:
		return listing{rows: l.rows[:limit], more: true}
	}
	return listing{rows: l.rows[len(l.rows)-limit:], more: true}
}

// within returns the first rows of l in a direction that have at most so many bytes, and at least one.
func (l listing) within(bytes int64, forward bool) listing {
	for len(l.rows) > 1 && l.size() > bytes {
		l = l.cut(len(l.rows)-1, forward)
	}
	return l
}

// size returns the memory that the messages of l take, in bytes.
func (l listing) size() (bytes int64) {
	for _, row := range l.rows {
		bytes += row.size
	}
	return bytes
}

// read returns the entries of l. With data, messages that were deleted since l was made are left out.
func (l listing) read(ctx context.Context, a *archive.Archive, data bool) ([]Entry, error) {
	hashes := make([]message.Hash, len(l.rows))
	for i, row := range l.rows {
		hashes[i] = row.key.Hash
	}
	if !data || len(hashes) == 0 {
		entries := make([]Entry, len(hashes))
		for i, hash := range hashes {
			entries[i].Hash = hash
		}
		return entries, nil
	}
	rows, err := a.Select(ctx, archive.Selection{Hashes: hashes, Data: true, Limit: len(hashes)})
	if err != nil {
		return nil, err
	}
	entries := make([]Entry, len(rows))
	for i, row := range rows {
		entries[i] = Entry{Hash: row.Key.Hash, PubsubTopic: row.Topic, Message: row.Message}
	}
	return entries, nil
}

// last returns the element at which a page ends in a direction.
func last[T any](ascending []T, forward bool) T {
	if forward {
		return ascending[len(ascending)-1]
	}
	return ascending[0]
}

// portable reports whether every Waku client takes e. go-waku refuses a whole page for one entry that
// it does not take, and its users expect a message in each entry of a page with data.
func portable(e Entry) bool {
	m := e.Message
	return m == nil || e.PubsubTopic != "" && len(m.GetPayload()) > 0 && m.GetContentTopic() != "" && len(m.GetMeta()) <= message.DefaultMaxMeta
}

// page returns the page that r asks for. For a peer, res is not nil: it then holds the page's memory,
// and the page has only portable entries.
func page(ctx context.Context, a *archive.Archive, r Request, res *reservation) (Response, error) {
	if err := r.check(); err != nil {
		return Response{}, err
	}
	for {
		endScan, err := res.scan(ctx)
		if err != nil {
			return Response{}, err
		}
		l, err := list(ctx, a, r)
		endScan()
		if err == nil && res != nil {
			l = l.within(res.limit, r.Forward)
			err = res.resize(ctx, l.size())
		}
		if err != nil {
			return Response{}, err
		}
		entries, err := l.read(ctx, a, r.IncludeData)
		if err != nil {
			return Response{}, err
		}
		if res != nil {
			entries = slices.DeleteFunc(entries, func(e Entry) bool { return !portable(e) })
		}
		switch {
		case !l.more:
			return Response{Entries: entries}, nil
		case len(entries) > 0:
			return Response{Entries: entries, Cursor: new(last(entries, r.Forward).Hash)}, nil
		}
		r.Cursor = new(last(l.rows, r.Forward).key.Hash) // js-waku takes an empty page for the end
	}
}
