package report

import (
	"fmt"

	"github.com/msgpath/msgpath/verdict"
)

// link leads to the element of the page that has the given ID. IDs are numbered, so that no name from the input can
// make one invalid or ambiguous.
type link struct{ Text, ID string }

// linkTargets has the parts of a page's countsTables to which a link can lead.
type linkTargets struct {
	columnIDs   map[verdict.Series]string
	markedCells map[verdict.Place]markedCell
}

// markedCell is the position of a cell that has a rise.
type markedCell struct {
	table       *countsTable
	row, column int
}

// withLinks links the causes and the rows of the totalsTables to the counts by call site. It must follow withTraces,
// which removes tables.
func (v view) withLinks() view {
	targets := newLinkTargets(v.countsFolds())
	for i, cause := range v.Causes {
		v.Causes[i].Links = targets.linkToRises(cause)
	}
	if v.Routes != nil {
		targets.linkRows(v.Routes.Table.Rows)
		for i, cause := range v.Causes {
			v.Causes[i].TimeLinks = v.Routes.Times.linkTo(cause.times)
		}
	}
	if v.Waku != nil {
		targets.linkRows(v.Waku.Rows)
	}
	return v
}

// newLinkTargets gives each column in folds an ID, and finds the marked cells.
func newLinkTargets(folds []countsFold) linkTargets {
	targets := linkTargets{
		columnIDs:   make(map[verdict.Series]string),
		markedCells: make(map[verdict.Place]markedCell),
	}
	for i, fold := range folds {
		for j := range fold.Tables {
			targets.addTable(&fold.Tables[j], fmt.Sprintf("counts-%d-%d", i+1, j+1))
		}
	}
	return targets
}

func (t linkTargets) addTable(table *countsTable, idPrefix string) {
	for i := range table.Columns {
		column := &table.Columns[i]
		column.ID = fmt.Sprintf("%s-%d", idPrefix, i+1)
		t.columnIDs[column.series] = column.ID
		for j, row := range table.Rows {
			if row.Cells[i].Rise != "" {
				t.markedCells[row.placeIn(column.series)] = markedCell{table: table, row: j, column: i}
			}
		}
	}
}

// linkToRises returns a link for each table that marks a rise of cause. The link leads to the first such cell, which
// gets an ID.
func (t linkTargets) linkToRises(cause finding) (links []link) {
	isLinked := make(map[*countsTable]bool)
	for _, change := range cause.places {
		at, isMarked := t.markedCells[change.Place]
		if !isMarked || isLinked[at.table] {
			continue
		}
		isLinked[at.table] = true
		id := fmt.Sprintf("%s-%d", at.table.Columns[at.column].ID, at.row+1)
		at.table.Rows[at.row].Cells[at.column].ID = id
		links = append(links, link{Text: change.Name(), ID: id})
	}
	return links
}

// linkRows links each of rows to the column that has the call sites of its series.
func (t linkTargets) linkRows(rows []totalsRow) {
	for i, row := range rows {
		rows[i].ColumnID = t.columnIDs[row.series]
	}
}
