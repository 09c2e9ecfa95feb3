package deliverytest

import (
	"errors"
	"testing"

	"github.com/msgpath/msgpath/delivery"
)

// ExerciseDelivery tests the guarantees of package delivery in subtests of t. The subtests share one database, but
// each uses its own Options.Consumer, and so has its own inbox and outbox.
func ExerciseDelivery[Tx any](t *testing.T, b Backend[Tx]) {
	db := b.Open(t)
	if err := errors.Join(db.Migrate(t.Context()), db.Transact(t.Context(), func(tx Tx) error {
		return b.Exec(t.Context(), tx, "CREATE TABLE effects (test TEXT NOT NULL, message TEXT NOT NULL)")
	})); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name      string
		run       func(*queue[Tx])
		runsAlone bool // not in parallel: the test could block other tests in the database, or be blocked by them
	}{
		{name: "Accept", run: exerciseAccept[Tx]},
		{name: "AcceptConflict", run: exerciseAcceptConflict[Tx]},
		{name: "NewKey", run: exerciseNewKey[Tx]},
		{name: "KeyAdded", run: exerciseKeyAdded[Tx]},
		{name: "KeyAddedAtOnce", run: exerciseKeyAddedAtOnce[Tx]},
		{name: "KeysOfEqualBodies", run: exerciseKeysOfEqualBodies[Tx]},
		{name: "KeysOfEqualBodiesAtOnce", run: exerciseKeysOfEqualBodiesAtOnce[Tx]},
		{name: "EnqueueKeysOfEqualBodies", run: exerciseEnqueueKeysOfEqualBodies[Tx]},
		{name: "KeyRemoved", run: exerciseKeyRemoved[Tx]},
		{name: "TenantAdded", run: exerciseTenantAdded[Tx]},
		{name: "TenantsKeys", run: exerciseTenantsKeys[Tx]},
		{name: "AcceptKey", run: exerciseAcceptKey[Tx]},
		{name: "EnqueueKey", run: exerciseEnqueueKey[Tx]},
		{name: "Forward", run: exerciseForward[Tx]},
		{name: "ConfirmKey", run: exerciseConfirmKey[Tx]},
		{name: "AcceptGroup", run: exerciseAcceptGroup[Tx]},
		{name: "AcceptBesideFailure", run: exerciseAcceptBesideFailure[Tx]},
		{name: "AllOrNothing", run: exerciseAllOrNothing[Tx]},
		{name: "FailingHandlers", run: exerciseFailingHandlers[Tx]},
		{name: "SlowStatement", run: exerciseSlowStatement[Tx], runsAlone: true},
		{name: "BatchAllOrNothing", run: batched(exerciseAllOrNothing[Tx])},
		{name: "BatchFailingHandlers", run: batched(exerciseFailingHandlers[Tx])},
		{name: "BatchSlowStatement", run: batched(exerciseSlowStatement[Tx]), runsAlone: true},
		{name: "BatchKilledAnywhere", run: batched(exerciseKilledAnywhere[Tx])},
		{name: "BatchStop", run: batched(exerciseStop[Tx])},
		{name: "OwnTransaction", run: exerciseOwnTransaction[Tx]},
		{name: "GivingWay", run: exerciseGivingWay[Tx]},
		{name: "BatchGivingWay", run: batched(exerciseGivingWay[Tx])},
		{name: "HangingHandler", run: exerciseHangingHandler[Tx], runsAlone: true},
		{name: "BatchHangingHandler", run: batched(exerciseHangingHandler[Tx]), runsAlone: true},
		{name: "SlowPreparer", run: exerciseSlowPreparer[Tx]},
		{name: "BatchSlowPreparer", run: batched(exerciseSlowPreparer[Tx])},
		{name: "SlowHandler", run: exerciseSlowHandler[Tx]},
		{name: "SlowPublisher", run: exerciseSlowPublisher[Tx]},
		{name: "StopAfterPreparer", run: exerciseStopAfterPreparer[Tx]},
		{name: "BatchStopAfterPreparer", run: batched(exerciseStopAfterPreparer[Tx])},
		{name: "BatchPreparedOnce", run: batched(exercisePreparedOnce[Tx])},
		{name: "EndlessGivingWay", run: exerciseEndlessGivingWay[Tx]},
		{name: "PublishWith", run: exercisePublishWith[Tx]},
		{name: "PoisonMessage", run: exercisePoisonMessage[Tx]},
		{name: "PoisonKillsWorker", run: exercisePoisonKillsWorker[Tx], runsAlone: true},
		{name: "PoisonBesideWorkers", run: exercisePoisonBesideWorkers[Tx], runsAlone: true},
		{name: "TenantsTakeTurns", run: exerciseTenantsTakeTurns[Tx]},
		{name: "LateCommit", run: exerciseLateCommit[Tx]},
		{name: "RestartBesideWorker", run: exerciseRestartBesideWorker[Tx]},
		{name: "LeaseLostInHandler", run: exerciseLeaseLostInHandler[Tx]},
		{name: "LongPreparer", run: exerciseLongPreparer[Tx]},
		{name: "LongHandler", run: exerciseLongHandler[Tx], runsAlone: true},
		{name: "KilledAnywhere", run: exerciseKilledAnywhere[Tx]},
		{name: "Stop", run: exerciseStop[Tx]},
		{name: "Purge", run: exercisePurgeByRun[Tx]},
		{name: "Enqueue", run: exerciseEnqueue[Tx]},
		{name: "PublisherFails", run: exercisePublisherFails[Tx]},
		{name: "KilledAfterPublish", run: exerciseKilledAfterPublish[Tx]},
		{name: "Confirm", run: exerciseConfirm[Tx]},
		{name: "InFlight", run: exerciseInFlight[Tx]},
		{name: "UnconfirmedOfAnother", run: exerciseUnconfirmedOfAnother[Tx]},
		{name: "SilentInbox", run: exerciseSilentInbox[Tx]},
		{name: "StarvedTopic", run: exerciseStarvedTopic[Tx]},
		{name: "OneAttempt", run: exerciseOneAttempt[Tx]},
		{name: "PublishedLast", run: exercisePublishedLast[Tx]},
		{name: "Diagnose", run: exerciseDiagnose[Tx]},
	} {
		t.Run(c.name, func(t *testing.T) {
			if !c.runsAlone {
				t.Parallel() // the tests spend most of their time waiting for leases
			}
			c.run(newQueue(t, b, db, t.Name()))
		})
	}
}

// batched returns a variant of test whose processes default to Options.Batch = DefaultBatch, so that the handlers of
// several messages share a transaction.
func batched[Tx any](test func(*queue[Tx])) func(*queue[Tx]) {
	return func(q *queue[Tx]) {
		q.defaultBatch = delivery.DefaultBatch
		test(q)
	}
}
