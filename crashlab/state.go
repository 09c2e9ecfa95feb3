package crashlab

import "fmt"

// Kind is what happened in a step.
type Kind uint8

// Kinds of steps on the producer's side, and then on the consumer's.
const (
	Begin        Kind = iota // a transaction is open
	Commit                   // the order is stored, and so is its message if there is an outbox
	Publish                  // the broker has a copy of the message
	Mark                     // the outbox says that the message is published
	ProducerDies             // what was not committed is gone
	Recover                  // a dispatcher finds the message in the outbox
	Forget                   // a producer without an outbox restarts, and has no record of the unpublished message

	Receive      // the consumer has a copy, which the broker keeps until it is acknowledged
	Skip         // the consumer knows the message, and acknowledges it
	Claim        // the message's identity is stored before there is an effect
	Stage        // the effect is prepared, and a crash would undo it
	Apply        // the effect has happened, and no crash undoes it
	Record       // the consumer's own commit
	ConsumerDies // what was not committed is gone
	Acknowledge  // the broker forgets a copy

	noStep // the value of State.next when the run is over
)

// State is one moment of a run: what is stored, and the step that led to it.
type State struct {
	Combination

	Order   bool // the order is committed
	Pending bool // the outbox has a message that is not marked as published
	Known   bool // the consumer remembers the message
	Effects int  // how often the effect has happened

	Publications int // copies that the broker accepted
	Held         int // copies that the broker keeps until they are acknowledged
	Deliveries   int
	Calls        int // times that the effect was requested and not rolled back

	Kind  Kind   // what happened in the step that led to this state
	Actor string // who took that step, such as "Broker"
	Event string // that step in words

	next         Kind
	producerDied bool
}

// Start returns the state before the first step.
func Start(c Combination) State { return State{Combination: c, next: Begin} }

// AtRest reports whether nothing is left to do.
func (s State) AtRest() bool { return s.next == noStep }

// Next returns the state after the next step. At rest it returns s.
func (s State) Next() State {
	switch {
	case s.AtRest():
	case s.next < Receive:
		s.stepProducer()
	default:
		s.stepConsumer()
	}
	return s
}

func (s *State) setEvent(actor, event string) { s.Actor, s.Event = actor, event }

// stepProducer takes a step of the producer or its dispatcher, which publishes the messages in the outbox.
func (s *State) stepProducer() {
	s.Kind = s.next
	crash := NoCrash // the crash that can follow this step
	switch s.Kind {
	case Begin:
		s.setEvent("Producer", "Opens a transaction for order-demo.")
		s.next, crash = Commit, BeforeCommit

	case Commit:
		s.Order = true
		s.Pending = s.Producer == Outbox
		s.setEvent("Database", "Commits the order. Its message is only in memory.")
		if s.Pending {
			s.setEvent("Database", "Commits the order and its message, together.")
		}
		s.next, crash = Publish, AfterCommit

	case Publish:
		s.Publications++
		s.Held++
		s.setEvent("Broker", "Accepts the message.")
		if s.Publications > 1 {
			s.setEvent("Broker", "Accepts the same message again.")
		}
		s.next, crash = s.stepAfterPublish(), AfterPublish

	case Mark:
		s.Pending = false
		s.setEvent("Dispatcher", "Marks the message as published.")
		s.next = Receive

	case ProducerDies:
		s.producerDied = true
		switch {
		case !s.Order:
			s.setEvent("Producer", "Dies. Nothing is stored, and the caller tries again.")
			s.next = Begin
		case s.Publications == 0:
			s.setEvent("Producer", "Dies before it publishes.")
			s.next = Forget
		default:
			s.setEvent("Producer", "Dies after publishing. It had nothing left to do.")
			s.next = Receive
		}
		if s.Pending {
			s.next = Recover
			if s.Publications > 0 {
				s.setEvent("Producer", "Dies before it marks the message as published.")
			}
		}

	case Recover:
		s.setEvent("Dispatcher", "Restarts and finds the message in the outbox.")
		if s.Publications > 0 {
			s.setEvent("Dispatcher", "Restarts. The message looks unpublished.")
		}
		s.next = Publish

	case Forget:
		s.setEvent("Producer", "Restarts. Nothing says that a message is missing.")
		s.next = noStep
	}
	if crash != NoCrash && crash == s.ProducerCrash && !s.producerDied {
		s.next = ProducerDies
	}
}

func (s *State) stepAfterPublish() Kind {
	if s.Producer == Outbox {
		return Mark
	}
	return Receive
}

// stepConsumer takes a step of the consumer, which handles one delivery after the other.
func (s *State) stepConsumer() {
	s.Kind = s.next
	effectIsInCommit := s.Effect == Database && s.Consumer != RecordAfter // the Record step commits the effect too
	crash := NoCrash                                                      // the crash that can follow this step
	switch s.Kind {
	case Receive:
		if s.Deliveries == 0 {
			s.Held += s.Extra
		}
		s.Deliveries++
		s.setEvent("Consumer", fmt.Sprintf("Receives delivery %d.", s.Deliveries))
		switch {
		case s.Known:
			s.next = Skip
		case s.Consumer == AckFirst:
			s.next = Acknowledge
		case s.Consumer == ClaimFirst:
			s.next = Claim
		default:
			s.next, crash = s.effectStep(), BeforeEffect
		}

	case Skip:
		s.Held--
		s.setEvent("Inbox", "Knows the message. Acknowledges, and does nothing.")
		if s.Consumer == SeenCache {
			s.setEvent("Consumer", "Remembers the message. Acknowledges, and does nothing.")
		}
		s.next = s.stepAfterDelivery()

	case Claim:
		s.Known = true
		s.setEvent("Database", "Commits the message's identity, before any effect.")
		s.next, crash = s.effectStep(), BeforeEffect

	case Stage:
		s.setEvent("Database", "Prepares the effect. It is not committed yet.")
		if s.Consumer == Inbox {
			s.setEvent("Database", "Prepares effect and inbox entry in one transaction.")
		}
		s.next, crash = Record, AfterEffect

	case Apply:
		s.applyEffect()
		switch {
		case s.Effect == Database:
			s.setEvent("Database", "Commits the effect, alone.")
		case s.Provider == Key && s.Calls > 1:
			s.setEvent("Provider", "Knows the key: answers, and does nothing.")
		default:
			s.setEvent("Provider", "Does it at once. No rollback reaches it.")
		}
		s.next, crash = Record, AfterEffect

	case Record:
		if effectIsInCommit {
			s.applyEffect()
		}
		s.Known = s.Consumer != NoDedup && s.Consumer != AckFirst
		s.setEvent("Database", s.describeCommit(effectIsInCommit))
		if s.Consumer == SeenCache {
			s.Actor = "Consumer"
		}
		s.next, crash = Acknowledge, AfterCommit
		if s.Consumer == AckFirst {
			s.next, crash = s.stepAfterDelivery(), NoCrash // it has acknowledged already
		}

	case ConsumerDies:
		s.Known = s.Known && s.Consumer != SeenCache
		s.setEvent("Consumer", s.describeDeath(effectIsInCommit))
		s.next = s.stepAfterDelivery()

	case Acknowledge:
		s.Held--
		s.setEvent("Broker", "Gets the acknowledgement.")
		s.next = s.stepAfterDelivery()
		if s.Consumer == AckFirst {
			s.setEvent("Broker", "Gets the acknowledgement, before any effect.")
			s.next, crash = s.effectStep(), BeforeEffect
		}
	}
	if crash != NoCrash && crash == s.ConsumerCrash && s.Deliveries == 1 {
		s.next = ConsumerDies
	}
}

// effectStep returns the step that runs the effect: Stage if a rollback can undo the effect, else Apply.
func (s *State) effectStep() Kind {
	if s.Effect == External || s.Consumer == RecordAfter {
		return Apply
	}
	return Stage
}

func (s *State) applyEffect() {
	s.Calls++
	if s.Provider != Key || s.Effects == 0 {
		s.Effects++
	}
}

// stepAfterDelivery returns Receive while the broker holds an unacknowledged copy, and otherwise noStep.
func (s *State) stepAfterDelivery() Kind {
	if s.Held > 0 {
		return Receive
	}
	return noStep
}

// describeCommit returns the Event of a Record step: what the consumer's local commit contains.
func (s *State) describeCommit(includesEffect bool) string {
	switch {
	case s.Consumer == Inbox && includesEffect:
		return "Commits effect and inbox entry, together."
	case s.Consumer == Inbox || s.Consumer == RecordAfter:
		return "Commits the message's identity."
	case s.Consumer == SeenCache && includesEffect:
		return "Commits the effect, and remembers the message."
	case s.Consumer == SeenCache:
		return "Remembers the message."
	case includesEffect:
		return "Commits the effect."
	default:
		return "Commits the consumer's own notes."
	}
}

// describeDeath returns the Event of a ConsumerDies step: what the crash undoes, and what it does not.
func (s *State) describeDeath(canRollBack bool) string {
	switch {
	case s.ConsumerCrash == BeforeEffect:
		return "Dies before the effect."
	case s.ConsumerCrash == AfterCommit && s.Consumer == SeenCache:
		return "Dies before it acknowledges, and forgets."
	case s.ConsumerCrash == AfterCommit:
		return "Dies before it acknowledges."
	case canRollBack && s.Consumer == Inbox:
		return "Dies. Effect and inbox entry are rolled back, both."
	case canRollBack:
		return "Dies. The effect is rolled back."
	default:
		return "Dies after the effect, which stays."
	}
}
