package crashlab

import "fmt"

// Kind is what happened in a step.
type Kind uint8

// Kinds of steps: first those of the producer's side, then those of the consumer's.
const (
	Begin        Kind = iota // the producer opens a transaction
	Commit                   // the order is stored, and so is its message if there is an outbox
	Publish                  // the broker has a copy of the message
	Mark                     // the message is marked as published in the outbox
	ProducerDies             // the producer crashes and loses what it has not committed
	Recover                  // the restarted dispatcher, which publishes from the outbox, finds the message there
	Forget                   // a producer without an outbox restarts, and has no record of the unpublished message

	Receive      // the consumer receives a copy, which the broker keeps until it is acknowledged
	Skip         // the consumer recognises a duplicate, and acknowledges it without running the effect
	Claim        // the consumer commits the message's ID before it runs the effect
	Stage        // the effect is written in an open transaction, so a crash would undo it
	Apply        // the effect has happened, and no crash undoes it
	Record       // the consumer commits a staged effect, if any, and remembers the message if it deduplicates
	ConsumerDies // the consumer crashes and loses what it has not committed
	Acknowledge  // the broker gets the acknowledgement and drops that copy

	noStep // the value of State.nextStep when the run is over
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
	Deliveries   int // copies that the consumer has received
	Calls        int // attempts at the effect that were not rolled back, including those that the provider ignored

	Kind  Kind   // what happened in the step that led to this state
	Actor string // who took that step, such as "Broker"
	Event string // that step in words

	nextStep     Kind
	producerDied bool
}

// Start returns the state before the first step.
func Start(c Combination) State { return State{Combination: c, nextStep: Begin} }

// AtRest reports whether nothing is left to do.
func (s State) AtRest() bool { return s.nextStep == noStep }

// Next returns the state after the next step. At rest it returns s.
func (s State) Next() State {
	switch {
	case s.AtRest():
	case s.nextStep < Receive:
		s.stepProducer()
	default:
		s.stepConsumer()
	}
	return s
}

func (s *State) setEvent(actor, event string) { s.Actor, s.Event = actor, event }

// stepProducer takes a step of the producer or its dispatcher, which publishes the messages in the outbox.
func (s *State) stepProducer() {
	s.Kind = s.nextStep
	crashPoint := NoCrash // the crash point right after this step, if any
	switch s.Kind {
	case Begin:
		s.setEvent("Producer", "Opens a transaction for order-demo.")
		s.nextStep, crashPoint = Commit, BeforeCommit

	case Commit:
		s.Order = true
		s.Pending = s.Producer == Outbox
		s.setEvent("Database", "Commits the order. Its message is only in memory.")
		if s.Pending {
			s.setEvent("Database", "Commits the order and its message, together.")
		}
		s.nextStep, crashPoint = Publish, AfterCommit

	case Publish:
		s.Publications++
		s.Held++
		s.setEvent("Broker", "Accepts the message.")
		if s.Publications > 1 {
			s.setEvent("Broker", "Accepts the same message again.")
		}
		s.nextStep, crashPoint = s.stepAfterPublish(), AfterPublish

	case Mark:
		s.Pending = false
		s.setEvent("Dispatcher", "Marks the message as published.")
		s.nextStep = Receive

	case ProducerDies:
		s.producerDied = true
		switch {
		case !s.Order:
			s.setEvent("Producer", "Dies. Nothing is stored, and the caller tries again.")
			s.nextStep = Begin
		case s.Publications == 0:
			s.setEvent("Producer", "Dies before it publishes.")
			s.nextStep = Forget
		default:
			s.setEvent("Producer", "Dies after publishing. It had nothing left to do.")
			s.nextStep = Receive
		}
		if s.Pending {
			s.nextStep = Recover
			if s.Publications > 0 {
				s.setEvent("Producer", "Dies before it marks the message as published.")
			}
		}

	case Recover:
		s.setEvent("Dispatcher", "Restarts and finds the message in the outbox.")
		if s.Publications > 0 {
			s.setEvent("Dispatcher", "Restarts. The message looks unpublished.")
		}
		s.nextStep = Publish

	case Forget:
		s.setEvent("Producer", "Restarts. Nothing says that a message is missing.")
		s.nextStep = noStep
	}
	if crashPoint != NoCrash && crashPoint == s.ProducerCrash && !s.producerDied {
		s.nextStep = ProducerDies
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
	s.Kind = s.nextStep
	effectIsInCommit := s.Effect == Database && s.Consumer != RecordAfter // the Record step commits the effect too
	crashPoint := NoCrash                                                 // the crash point right after this step, if any
	switch s.Kind {
	case Receive:
		if s.Deliveries == 0 {
			s.Held += s.Extra
		}
		s.Deliveries++
		s.setEvent("Consumer", fmt.Sprintf("Receives delivery %d.", s.Deliveries))
		switch {
		case s.Known:
			s.nextStep = Skip
		case s.Consumer == AckFirst:
			s.nextStep = Acknowledge
		case s.Consumer == ClaimFirst:
			s.nextStep = Claim
		default:
			s.nextStep, crashPoint = s.effectStep(), BeforeEffect
		}

	case Skip:
		s.Held--
		s.setEvent("Inbox", "Knows the message. Acknowledges, and does nothing.")
		if s.Consumer == SeenCache {
			s.setEvent("Consumer", "Remembers the message. Acknowledges, and does nothing.")
		}
		s.nextStep = s.stepAfterDelivery()

	case Claim:
		s.Known = true
		s.setEvent("Database", "Commits the message's identity, before any effect.")
		s.nextStep, crashPoint = s.effectStep(), BeforeEffect

	case Stage:
		s.setEvent("Database", "Prepares the effect. It is not committed yet.")
		if s.Consumer == Inbox {
			s.setEvent("Database", "Prepares effect and inbox entry in one transaction.")
		}
		s.nextStep, crashPoint = Record, AfterEffect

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
		s.nextStep, crashPoint = Record, AfterEffect

	case Record:
		if effectIsInCommit {
			s.applyEffect()
		}
		s.Known = s.Consumer != NoDedup && s.Consumer != AckFirst
		s.setEvent("Database", s.describeCommit(effectIsInCommit))
		if s.Consumer == SeenCache {
			s.Actor = "Consumer"
		}
		s.nextStep, crashPoint = Acknowledge, AfterCommit
		if s.Consumer == AckFirst {
			s.nextStep, crashPoint = s.stepAfterDelivery(), NoCrash // it has acknowledged already
		}

	case ConsumerDies:
		s.Known = s.Known && s.Consumer != SeenCache
		s.setEvent("Consumer", s.describeDeath(effectIsInCommit))
		s.nextStep = s.stepAfterDelivery()

	case Acknowledge:
		s.Held--
		s.setEvent("Broker", "Gets the acknowledgement.")
		s.nextStep = s.stepAfterDelivery()
		if s.Consumer == AckFirst {
			s.setEvent("Broker", "Gets the acknowledgement, before any effect.")
			s.nextStep, crashPoint = s.effectStep(), BeforeEffect
		}
	}
	// The consumer dies only during the first delivery.
	if crashPoint != NoCrash && crashPoint == s.ConsumerCrash && s.Deliveries == 1 {
		s.nextStep = ConsumerDies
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
