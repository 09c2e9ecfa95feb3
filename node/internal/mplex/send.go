package mplex

import "time"

const (
	writeBuffer  = 32 << 10
	maxTurn      = 16 << 10 // bytes of one stream before the next one's turn
	writeTimeout = 30 * time.Second
)

// send writes the streams' frames until the connection fails.
func (c *conn) send() error {
	batch := make([]byte, 0, writeBuffer)
	for {
		var err error
		if batch, err = c.nextBatch(batch[:0]); err != nil {
			return err
		}
		_ = c.raw.SetWriteDeadline(time.Now().Add(writeTimeout)) // if it fails, so does Write
		if _, err := c.raw.Write(batch); err != nil {
			return err
		}
	}
}

// nextBatch waits for frames and appends as many as b has room for.
func (c *conn) nextBatch(b []byte) ([]byte, error) {
	const headers = 4 * maxHeader // one frame of each kind
	c.mu.Lock()
	defer c.mu.Unlock()
	for {
		for len(c.senders) > 0 && cap(b)-len(b) > headers {
			b = shift(&c.senders).takeTurn(b, min(maxTurn, cap(b)-len(b)-headers))
		}
		c.sending = len(b) > 0
		c.progress.Broadcast()
		if c.sending || c.err != nil {
			return b, c.err
		}
		c.sendable.Wait()
	}
}

// schedule gives s a turn to send. c.mu is held.
func (s *stream) schedule() {
	if !s.scheduled {
		s.scheduled = true
		s.conn.senders = append(s.conn.senders, s)
		s.conn.sendable.Signal()
	}
}

// takeTurn appends the frames that s has to send, with at most limit bytes of data.
func (s *stream) takeTurn(b []byte, limit int) []byte {
	if s.owesOpen {
		b = appendFrame(b, s.id, kindOpen, nil)
	}
	s.scheduled = false
	if n := min(limit, len(s.out)); n > 0 && s.writeErr == nil {
		b = appendFrame(b, s.id, kindData, s.out[:n])
		if s.out = s.out[n:]; len(s.out) > 0 {
			s.schedule()
		} else {
			s.wake.Broadcast()
		}
	}
	if s.owesClose {
		b = appendFrame(b, s.id, kindClose, nil)
	}
	if s.owesReset {
		b = appendFrame(b, s.id, kindReset, nil)
	}
	s.owesOpen, s.owesClose, s.owesReset = false, false, false
	return b
}
