package node

import (
	"context"
	"log/slog"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/sethvargo/go-retry"

	"github.com/msgpath/msgpath/internal/lifecycle"
)

// A peer is dialed again after firstRedial, then after twice as long each time, up to lastRedial. With its
// jitter that is less than 10 s. After a connection that held for lastRedial it is firstRedial again.
const (
	firstRedial = time.Second
	lastRedial  = 8 * time.Second
)

const (
	restartTime   = time.Minute // for so long a lost peer may be restarting, and its absence is no warning
	foreignRedial = time.Minute // pause before a peer of another cluster is dialed again
)

func redials() retry.Backoff {
	return retry.WithJitterPercent(20, retry.WithCappedDuration(lastRedial, retry.NewExponential(firstRedial)))
}

// KeepConnected treats a peer like one of Options.Peers: it dials the peer, and dials it again whenever
// the dial fails or the connection is lost. It returns when ctx ends, or when the peer has been unreachable
// or in another cluster for giveUpAfter. If that is 0, it never gives up. The caller must end
// ctx when the node stops.
//
// It pauses before each redial, also after a dial that worked: a peer that hangs up at once is not
// dialed in a busy loop.
func (n *Node) KeepConnected(ctx context.Context, p peer.AddrInfo, giveUpAfter time.Duration) {
	if p.ID == n.host.ID() {
		n.logger.Warn("configured peer is this node itself; not dialed", "peer", p.ID)
		return
	}
	lost := make(chan struct{}, 1) // several losses may be one value
	notifiee := &network.NotifyBundle{DisconnectedF: func(_ network.Network, conn network.Conn) {
		if conn.RemotePeer() == p.ID {
			select {
			case lost <- struct{}{}:
			default:
			}
		}
	}}
	n.host.Network().Notify(notifiee)
	defer n.host.Network().StopNotify(notifiee)
	var lostAt time.Time // zero: it was never connected
	failures := lifecycle.Warning{Interval: restartTime}
	for pauses, usableAt := redials(), time.Now(); ; {
		// The host refuses to dial a peer soon after a failure; "force" passes over that,
		// since the pauses here do the same.
		err := n.host.Connect(network.WithForceDirectDial(ctx, "configured peer"), p)
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			level := slog.LevelWarn
			// A peer that is not needed for ever may simply have left.
			if time.Since(lostAt) < restartTime || giveUpAfter > 0 && !lostAt.IsZero() {
				level = slog.LevelInfo
			}
			if failures.Due() > 0 {
				n.logger.Log(ctx, level, "peer not reached", "peer", p.ID, "error", err)
			}
		} else {
			n.logger.Info("peer connected", "peer", p.ID)
			since := time.Now()
			for n.host.Network().Connectedness(p.ID) == network.Connected {
				select {
				case <-lost:
				case <-ctx.Done():
					return
				}
			}
			n.logger.Info("peer lost", "peer", p.ID)
			lostAt = time.Now()
			if time.Since(since) >= lastRedial {
				pauses = redials()
			}
		}
		pause, _ := pauses.Next()
		if m := n.waku.metadata; m != nil && m.Foreign(p.ID) { // it stays so until it is reconfigured
			pause = foreignRedial
			n.logger.Warn("configured peer is in another cluster", "peer", p.ID, "redial_in", pause)
		} else if err == nil {
			usableAt = lostAt
		}
		if giveUpAfter > 0 && time.Since(usableAt) > giveUpAfter {
			n.logger.Warn("peer is no longer dialed", "peer", p.ID, "after", giveUpAfter)
			return
		}
		if lifecycle.Sleep(ctx, pause) != nil {
			return
		}
	}
}
