module example.org/verdicts

go 1.26
