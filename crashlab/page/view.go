package page

import (
	"fmt"
	"html/template"
	"slices"

	"github.com/msgpath/msgpath/crashlab"
)

// view is the template's input: what the page shows for crashlab.Example, and the data of all runs for the script.
// A design is a crashlab.Combination without its crashes and extra deliveries. The page's map is a grid with a
// square for each design.
type view struct {
	Style                      template.CSS
	Script                     template.JS
	Policy                     string
	Groups                     []group
	ProducerDies, ConsumerDies []option // labels for the rows and columns of Lens
	Examples                   []example
	First                      panel  // the panel shown when the page loads, for crashlab.Example
	Lens                       square // the square of crashlab.Example's design, shown enlarged
	Map                        []mapRow
	Designs                    int      // number of squares on the map
	Holding                    int      // number of designs that survive every crash
	Extra                      int      // crashlab.Example.Extra
	Blank                      row      // empty row that the script clones for each step
	Proofs                     []string // a summary of each recorded proof
	Data                       data
}

// panel is what the page shows about one combination.
type panel struct {
	Answer  answer
	Why     string // the reason for Answer
	Design  string // a sentence on whether the design survives other crashes too
	Badge   string // says when real processes confirmed this result, or "Model only"
	Proved  bool   // a proof that killed real processes confirmed this result
	Figures []figure
	Rows    []row
}

// figure is a labeled count in a panel, such as the number of deliveries.
type figure struct {
	Name, Note string
	Value      int
}

// answer is the verdict at the top of a panel. Word is its short form, such as "No, twice", and Class is the CSS
// class that colors it.
type answer struct{ Class, Word, Headline string }

func newAnswer(r crashlab.Result) answer {
	a := answer{Class: "once", Word: "Yes, once", Headline: r.Verdict().Headline() + "."}
	switch {
	case r.Effects == 0:
		a.Class, a.Word = "lost", "No, never"
	case r.Effects == 2:
		a.Class, a.Word = "twice", "No, twice"
	case r.Effects > 2:
		a.Class, a.Word = "twice", fmt.Sprintf("No, %d times", r.Effects)
	}
	return a
}

// square shows one design on the map, as a grid with a cell for each pair of a producer crash and a consumer crash.
type square struct {
	Name     string // the labels of the design's producer, consumer and effect
	Consumer string
	Holds    bool        // the design survives every crash
	Places   [4][4]place // indexed by the producer's crash, then the consumer's
}

// place is a cell of a square. It shows the number of effects for one pair of crashes. Run is the index in
// crashlab.All of that combination with no extra deliveries; the script adds the number that the user has chosen.
type place struct {
	Run, Effects int
	Class        string
	Chosen       bool // this is the cell of crashlab.Example
}

// mapRow is a row of the map: for one producer and one kind of effect, a square for each consumer.
type mapRow struct {
	Producer, Effect string
	Squares          []square
}

// data is the JSON in which the script looks up each run. Runs is in the order of crashlab.All. An entry of Runs has
// the values of the panel's four Figures, an index into Answers, three indexes into Words (the panel's Why, Design
// and Badge), and two indexes into Parts (the producer's steps and the consumer's).
type data struct {
	Words   []string // the distinct strings that Rows and Runs refer to
	Answers []answer
	Rows    [][]int // each row as indexes into Words: Class, Actor, Event, then Class and Text of each lane
	Parts   [][]int // the producer's or the consumer's steps of a run, as indexes into Rows
	Runs    [][]int
}

func newView() (view, error) {
	reports, err := Proofs()
	if err != nil {
		return view{}, err
	}
	badgeOf := badges(reports)
	v := view{Style: template.CSS(style), Script: template.JS(script), Policy: policy, Extra: crashlab.Example.Extra}
	for _, r := range reports {
		v.Proofs = append(v.Proofs, summarizeReport(r))
	}
	b := dataBuilder{indexes: make(map[any]int)}
	runNumbers := make(map[crashlab.Combination]int) // index in crashlab.All
	holds := make(map[crashlab.Combination]bool)     // keyed by designOf(c)
	for i, c := range crashlab.All() {
		runNumbers[c] = i
		design := designOf(c)
		if _, ok := holds[design]; !ok {
			holds[design] = design.Holds()
		}
		r := crashlab.Run(c)
		p := newPanel(r, holds[design], badgeOf[c])
		if c == crashlab.Example {
			v.First = p
		}
		b.addRun(r, p)
	}
	v.Data = b.data
	selectors := newSelectors()
	producers, consumers := selectors[0].Options, selectors[1].Options
	v.Groups = []group{{"How it is built", selectors[:4]}, {"What happens to it", selectors[4:]}}
	v.ProducerDies, v.ConsumerDies = selectors[4].Options, selectors[5].Options
	v.Examples = newExamples(runNumbers)
	for _, producer := range producers {
		for _, effect := range []struct{ name, value, provider string }{
			{"database", crashlab.Database, crashlab.NoProvider},
			{"API with key", crashlab.External, crashlab.Key},
			{"API, no key", crashlab.External, crashlab.NoKey},
		} {
			squareRow := mapRow{Producer: producer.Label, Effect: effect.name}
			for _, consumer := range consumers {
				c := crashlab.Combination{
					Producer: producer.modelValue, ProducerCrash: crashlab.NoCrash, Consumer: consumer.modelValue,
					ConsumerCrash: crashlab.NoCrash, Effect: effect.value, Provider: effect.provider,
				}
				s := newSquare(c, runNumbers, holds[c])
				s.Consumer = consumer.Label
				s.Name = fmt.Sprintf("%s, %s, %s", producer.Label, consumer.Label, effect.name)
				if s.Holds {
					v.Holding++
				}
				if c == designOf(crashlab.Example) {
					v.Lens = s
				}
				squareRow.Squares = append(squareRow.Squares, s)
				v.Designs++
			}
			v.Map = append(v.Map, squareRow)
		}
	}
	return v, nil
}

// designOf returns c without crashes and extra deliveries.
func designOf(c crashlab.Combination) crashlab.Combination {
	c.ProducerCrash, c.ConsumerCrash = crashlab.NoCrash, crashlab.NoCrash
	c.Extra = 0
	return c
}

func newPanel(r crashlab.Result, holds bool, badge string) panel {
	p := panel{Answer: newAnswer(r), Why: r.Reason(), Badge: badge, Proved: badge != ""}
	if !p.Proved {
		p.Badge = "Model only"
	}
	switch {
	case holds:
		p.Design = "This design survives every crash."
	case r.Verdict() == crashlab.OneEffect:
		p.Design = "Other crashes break this design."
	}
	lost := 0
	if r.Effects == 0 {
		lost = 1
	}
	p.Figures = []figure{
		{"Publications", "copies that the broker accepted", r.Publications},
		{"Deliveries", "to the consumer, with repeats", r.Deliveries},
		{"Effects", "times the order was carried out", r.Effects},
		{"Lost", "accepted, and never carried out", lost},
	}
	before := crashlab.Start(r.Combination)
	for _, s := range r.Steps {
		p.Rows = append(p.Rows, draw(before, s))
		before = s
	}
	return p
}

// A dataBuilder fills data. It stores each distinct entry of Words, Answers, Rows and Parts only once.
type dataBuilder struct {
	data
	indexes map[any]int // the index of each stored value in its list
}

// intern returns the index in list of the value that key identifies. If key is new, intern first appends
// the result of newValue to list.
func intern[T any](b *dataBuilder, list *[]T, key any, newValue func() T) int {
	index, ok := b.indexes[key]
	if !ok {
		index = len(*list)
		*list = append(*list, newValue())
		b.indexes[key] = index
	}
	return index
}

func (b *dataBuilder) internWord(s string) int {
	return intern(b, &b.Words, s, func() string { return s })
}

func (b *dataBuilder) internRow(r row) int {
	return intern(b, &b.Rows, r, func() []int {
		words := []int{b.internWord(r.Class), b.internWord(r.Actor), b.internWord(r.Event)}
		for _, lane := range r.Lanes {
			words = append(words, b.internWord(lane.Class), b.internWord(lane.Text))
		}
		return words
	})
}

// addRun appends run r with its panel p to b.Runs. It stores the producer's rows and the consumer's as two Parts.
func (b *dataBuilder) addRun(r crashlab.Result, p panel) {
	var run []int
	for _, f := range p.Figures {
		run = append(run, f.Value)
	}
	run = append(run, intern(b, &b.Answers, p.Answer, func() answer { return p.Answer }))
	run = append(run, b.internWord(p.Why), b.internWord(p.Design), b.internWord(p.Badge))

	firstReceive := slices.IndexFunc(r.Steps, func(s crashlab.State) bool { return s.Kind == crashlab.Receive })
	if firstReceive < 0 {
		firstReceive = len(p.Rows)
	}
	for _, sideRows := range [][]row{p.Rows[:firstReceive], p.Rows[firstReceive:]} {
		part := []int{}
		for _, row := range sideRows {
			part = append(part, b.internRow(row))
		}
		run = append(run, intern(b, &b.Parts, fmt.Sprint(part), func() []int { return part }))
	}
	b.Runs = append(b.Runs, run)
}

func newSquare(c crashlab.Combination, runNumbers map[crashlab.Combination]int, holds bool) square {
	s := square{Holds: holds}
	for i, producerCrash := range crashlab.Selectors[1].Values {
		for j, consumerCrash := range crashlab.Selectors[3].Values {
			c.ProducerCrash, c.ConsumerCrash = producerCrash, consumerCrash
			c.Extra = 0
			p := place{Run: runNumbers[c]}
			c.Extra = crashlab.Example.Extra
			r := crashlab.Run(c)
			p.Effects = r.Effects
			p.Class = newAnswer(r).Class
			p.Chosen = c == crashlab.Example
			s.Places[i][j] = p
		}
	}
	return s
}
