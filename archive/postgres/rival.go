package postgres

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/msgpath/msgpath/archive"
)

// ErrRetention means that another node runs on the database with another retention.
var ErrRetention = errors.New("retention conflict")

// A rival is another node's claim with a different retention. A claim is the row in messages_claims with which a node
// announces its retention.
type rival struct {
	nodeName     string
	retention    archive.Retention
	lease        time.Duration // how long the claim stays valid after each renewal
	running      bool          // the lease has not expired, and the node holds its advisory lock
	isOlder      bool          // the rival's claim is older than this node's
	mayReconnect bool          // the database server has just restarted, and the rival may still reconnect
}

// scanRival scans a row of rivalsSQL.
func scanRival(row pgx.CollectableRow) (r rival, err error) {
	err = row.Scan(&r.nodeName, (*int64)(&r.retention.Age), &r.retention.Count, &r.retention.Bytes,
		&r.lease, &r.running, &r.isOlder, &r.mayReconnect)
	return r, err
}

// firstRunning returns the first of rivals that is running, or nil.
func firstRunning(rivals []rival) *rival {
	for i := range rivals {
		if rivals[i].running {
			return &rivals[i]
		}
	}
	return nil
}

func (r *rival) conflictError(own archive.Retention) error {
	return fmt.Errorf("%w: this node has %s, but %s runs on the same database with %s: give all nodes the same flags; "+
		"to change them, stop all nodes and then start each with the new ones; a node whose machine has vanished counts as running for %v",
		ErrRetention, retentionFlags(own), r.nodeName, retentionFlags(r.retention), r.lease)
}

// retentionFlags formats r as the command-line flags of relaynode.
func retentionFlags(r archive.Retention) string {
	var flags []string
	if r.Age > 0 {
		flags = append(flags, fmt.Sprint("--retain-age ", r.Age))
	}
	if r.Count > 0 {
		flags = append(flags, fmt.Sprint("--retain-count ", r.Count))
	}
	if r.Bytes > 0 {
		size, units := r.Bytes, []string{"B", "KiB", "MiB", "GiB", "TiB"}
		for size%1024 == 0 && len(units) > 1 {
			size, units = size/1024, units[1:]
		}
		flags = append(flags, fmt.Sprint("--retain-size ", size, units[0]))
	}
	if len(flags) == 0 {
		return "no --retain-age, --retain-count or --retain-size (it keeps all messages)"
	}
	return strings.Join(flags, " ")
}
