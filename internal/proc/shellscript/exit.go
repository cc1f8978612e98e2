package shellscript

import (
	"slices"

	"mvdan.cc/sh/v3/syntax"
)

// The methods in this file trace exit codes through a line. They need the line's commands, so they
// run after the syntax tree has been walked.

// findDeciders returns the commands that can determine the exit code of statements.
func (r *scriptReader) findDeciders(statements ...*syntax.Stmt) []Command {
	if len(statements) == 0 {
		return nil
	}

	switch c := statements[len(statements)-1].Cmd.(type) {
	case *syntax.CallExpr:
		return r.decidersOf[c]
	case *syntax.TestClause:
		return []Command{r.test(c)}
	case *syntax.Subshell:
		return r.findDeciders(c.Stmts...)
	case *syntax.Block:
		return r.findDeciders(c.Stmts...)
	case *syntax.BinaryCmd:
		if c.Op == syntax.AndStmt {
			return slices.Concat(r.findDeciders(c.X), r.findDeciders(c.Y))
		}
		return r.findDeciders(c.Y)
	}
	return nil
}

func (r *scriptReader) findPipes() {
	for _, op := range r.pipeOps {
		if from, to := r.findDeciders(op.X), r.findDeciders(op.Y); len(from) > 0 && len(to) > 0 {
			r.Pipes = append(r.Pipes, Pipe{From: from[len(from)-1], To: to[0]})
		}
	}

	if r.pipefail {
		r.Pipes = nil
	}
}

// findGuards records the tests in these forms:
//
//	if TEST; then WORK; fi
//	if ! TEST; then exit 0; fi; WORK
//	TEST || exit 0; WORK
//	TEST && WORK || true
//	! TEST || WORK
func (r *scriptReader) findGuards(statements []*syntax.Stmt) {
	for i, statement := range statements {
		isLast := i == len(statements)-1

		switch c := statement.Cmd.(type) {
		case *syntax.IfClause:
			negated := len(c.Cond) > 0 && r.isNegated(c.Cond[len(c.Cond)-1]) // the parser accepts "if; then"
			onlyWork := !negated && isLast && (c.Else == nil || r.exitsZero(c.Else.Then, true))
			if onlyWork || (negated && r.exitsZero(c.Then, false)) {
				r.Guards = append(r.Guards, r.findDeciders(c.Cond...)...)
			}

		case *syntax.BinaryCmd:
			negated, leaves := r.isNegated(c.X), r.exitsZero([]*syntax.Stmt{c.Y}, isLast)
			if (c.Op == syntax.OrStmt && (leaves || (negated && isLast))) || (c.Op == syntax.AndStmt && negated && leaves) {
				r.Guards = append(r.Guards, r.findDeciders(c.X)...)
			}
		}
	}
}

func (r *scriptReader) isNegated(test *syntax.Stmt) bool {
	commands := r.findDeciders(test)
	return test.Negated || (len(commands) == 1 && slices.Contains(commands[0].Args(), "!"))
}

// exitsZero reports whether statements end the line with exit code 0, either with "exit 0" or, if
// areLast is set, with a command such as true or echo.
func (r *scriptReader) exitsZero(statements []*syntax.Stmt, areLast bool) bool {
	commands := r.findDeciders(statements...)
	if len(commands) != 1 {
		return false
	}

	c := commands[0]
	if c.Name() == "exit" {
		return slices.Equal(c.Args(), []string{"0"})
	}
	return areLast && slices.Contains([]string{"true", ":", "echo", "logger"}, c.Name())
}
