package delivery

import (
	"context"
	"encoding/hex"
	"fmt"
	"strings"

	"github.com/zeebo/blake3"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/message"
)

// Receipts are kept for ever, so no formula in this file may change.

// handledKey is the context key of the Message.Key that a handler was given.
type handledKey struct{}

// chosenKey returns m.Key if the caller has chosen it. The key that a handler was given identifies the incoming
// message, not those made of it, of which there may be several. Without the handler's context it is
// recognised by its form.
func chosenKey(ctx context.Context, m Message) string {
	if m.Key == "" {
		return ""
	}
	given, handling := ctx.Value(handledKey{}).(string)
	if m.Key == given || !handling && m.ID != 0 && isIdentity(m.Key) {
		return ""
	}
	return m.Key
}

func isIdentity(s string) bool {
	return len(s) == hex.EncodedLen(len(Identity{})) && strings.Trim(s, "0123456789abcdef") == ""
}

// outgoing returns what is stored of m, which is encoded in env. m.Key is chosen or empty.
func (d *Delivery[Tx]) outgoing(env *message.Envelope, m Message) (Entry, error) {
	key, err := env.Key(siteEnqueue)
	if err != nil {
		return Entry{}, err
	}
	e := Entry{Tenant: m.Topic, Identity: identify(key), Fingerprint: key.Hash, Topic: m.Topic, Data: env.Bytes()}
	if m.Key == "" && d.options.Format.Hash == message.Blake3 {
		return e, nil
	}
	// Earlier releases stored every message by its hash alone.
	e.Aliases = []Alias{{Tenant: e.Tenant, Identity: e.Identity, Fingerprint: key.Hash}}
	e.Fingerprint = d.fingerprint(m, siteEnqueue)
	if m.Key != "" {
		e.Exact = d.exact(e.Tenant, key, e.Fingerprint)
		e.Identity, e.ChosenKey = identifyKey(m.Topic, m.Key).within(m.Tenant), m.Key
	}
	return e, nil
}

// incoming returns what is stored of a message that came in, with the key and the tenant that the caller of
// Accept has chosen, if any. hashed reports that the identity covers all content, so that no conflict is possible.
// Anybody may have sent the message, so a panic of the application's functions is an error.
func (d *Delivery[Tx]) incoming(env *message.Envelope, chosen, tenant string) (e Entry, hashed bool, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic in Options.Key or Options.Tenant: %v", p)
		}
	}()
	if !d.Handles(env.Topic()) {
		return Entry{}, false, fmt.Errorf("topic %q: %w", env.Topic(), ErrNoHandler)
	}
	key, err := env.Key(siteAccept)
	if err != nil {
		return Entry{}, false, err
	}
	o := &d.options
	e = Entry{Tenant: tenant, Identity: identify(key), Fingerprint: key.Hash, Topic: env.Topic(), Data: env.Bytes()}
	strong := o.Format.Hash == message.Blake3 // RFC 14's hash has collisions
	if chosen == "" && o.Key == nil && o.Tenant == nil && strong {
		return e, true, nil
	}
	w, err := env.Message(siteAccept)
	if err != nil {
		return Entry{}, false, err
	}
	m := newMessage(e.Topic, w)
	m.Key = e.Identity.String()
	if o.Tenant != nil {
		e.Tenant = o.Tenant(m)
		e.Reserve = e.Tenant != ""
	}
	var derived string
	if o.Key != nil {
		derived = o.Key(m)
	}
	hashed = strong && chosen == "" && derived == ""
	if !hashed {
		e.Fingerprint = d.fingerprint(m, siteAccept)
	}

	// The last of these is the identity. With fewer options, the message had one of the others.
	names := []Alias{{Identity: e.Identity}}
	if !strong {
		names[0].Fingerprint = e.Fingerprint
	}
	for _, k := range []string{derived, chosen} {
		if k != "" {
			e.Identity = identifyKey(e.Topic, k)
			names = append(names, Alias{Identity: e.Identity, Fingerprint: e.Fingerprint})
		}
	}
	for _, name := range names {
		if e.Tenant != "" {
			e.Aliases = append(e.Aliases, name)
		}
		if name.Tenant = e.Tenant; name.Identity != e.Identity {
			e.Aliases = append(e.Aliases, name)
		}
	}
	if !hashed && (o.Tenant != nil || e.Tenant != "") {
		e.Key = e.Identity.within(e.Tenant)
	}
	if len(e.Aliases) > 0 {
		e.Exact, e.ChosenKey = d.exact("", key, e.Fingerprint), chosen
	}
	return e, hashed, nil
}

// exact returns the receipt that a message has without a key. fingerprint is that of its content.
func (d *Delivery[Tx]) exact(tenant string, key message.Key, fingerprint [32]byte) Alias {
	if d.options.Format.Hash == message.Blake3 {
		fingerprint = key.Hash
	}
	return Alias{Tenant: tenant, Identity: identify(key), Fingerprint: fingerprint}
}

// identifyKey returns the Identity of a message with a key of the application's. Each topic has its own keys.
func identifyKey(topic, key string) Identity {
	t := digest([]byte(topic))       //msgpath:uncounted a topic, not a payload
	return digest(t[:], []byte(key)) //msgpath:uncounted a key, not a payload
}

// within returns an Identity that differs for each tenant.
func (i Identity) within(tenant string) (own Identity) {
	blake3.DeriveKey("msgpath delivery 2026 tenant", append(i[:], tenant...), own[:])
	return own
}

// fingerprint returns a hash of m's content. Copies of a message with a key may differ in time and Meta.
func (d *Delivery[Tx]) fingerprint(m Message, site counters.Site) [32]byte {
	if counters.Enabled {
		counters.Hash(d.options.Counts, site, len(m.Payload))
	}
	payload := message.DigestPayload(m.Payload)
	return digest(payload[:], []byte(m.ContentTopic))
}

// digest returns a hash of the joined parts, of which the first have a fixed length.
func digest(parts ...[]byte) (sum [32]byte) {
	h := blake3.NewDeriveKey("msgpath delivery 2026 identity")
	for _, p := range parts {
		_, _ = h.Write(p) // never fails
	}
	h.Sum(sum[:0])
	return sum
}
