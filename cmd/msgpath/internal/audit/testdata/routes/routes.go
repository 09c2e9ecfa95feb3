// Package routes runs the cases of package node on two equal routes.
package routes

import "github.com/msgpath/msgpath/cmd/msgpath/internal/audit/testdata/node"

var cases = append(node.Right, node.Wrong...)
