package shellscript

import (
	"slices"
	"sort"

	"mvdan.cc/sh/v3/syntax"
)

// Condition is a part of a line whose result decides whether later commands run: the head of an if
// or case, or an operand that is followed by && or ||.
type Condition struct {
	Commands  []Command // those in the condition, and those that compute its variables
	Deciders  []Command // commands that can determine the condition's exit code
	Variables []string  // variables that the condition uses and the line does not assign

	Before  []Command // commands that precede the condition
	Guarded []Command // commands that run only for some results of the condition

	// IsBranch is true if the syntax shows that either result is expected. It is false for
	// "A && B", where A may just be the first step of the work.
	IsBranch bool
}

// findConditions records the conditions in file, except those in command substitutions.
func (r *scriptReader) findConditions(file *syntax.File) {
	inList := map[*syntax.BinaryCmd]bool{}

	syntax.Walk(file, func(node syntax.Node) bool {
		switch n := node.(type) {
		case *syntax.CmdSubst:
			return false
		case *syntax.IfClause:
			if len(n.Cond) > 0 { // an else clause has none
				r.addCondition(n.Cond[len(n.Cond)-1], n.End(), true)
			}
		case *syntax.CaseClause:
			r.addCondition(n.Word, n.End(), true)
		case *syntax.BinaryCmd:
			var list []*syntax.BinaryCmd
			for op := n; op != nil && !inList[op] && (op.Op == syntax.AndStmt || op.Op == syntax.OrStmt); op, _ = op.X.Cmd.(*syntax.BinaryCmd) {
				list, inList[op] = append(list, op), true
			}
			slices.Reverse(list)
			r.addList(list)
		}
		return true
	})
}

// addList records the left operand of each operator in a list like "A && B || C".
func (r *scriptReader) addList(list []*syntax.BinaryCmd) {
	for i, op := range list {
		test := op.X
		if i > 0 {
			test = list[i-1].Y
		}

		// In "A || B && C", C does not depend on A alone.
		last := i
		for last+1 < len(list) && (list[last].Op == syntax.AndStmt || list[last+1].Op == syntax.OrStmt) {
			last++
		}

		_, isArithmetic := test.Cmd.(*syntax.ArithmCmd)
		next, fallback := r.finalWords(op.Y), r.finalWords(list[last].Y)
		exits := slices.Equal(next, []string{"exit", "0"}) || (op.Op == syntax.AndStmt && slices.Equal(next, []string{"exit"}))
		ignoresFailure := list[last].Op == syntax.OrStmt && slices.ContainsFunc([][]string{{"true"}, {":"}, {"exit", "0"}},
			func(words []string) bool { return slices.Equal(fallback, words) })

		r.addCondition(test, list[last].End(), test.Negated || isArithmetic || exits || ignoresFailure)
	}
}

// finalWords returns the name and arguments of the last command in statement.
func (r *scriptReader) finalWords(statement *syntax.Stmt) []string {
	commands := r.findDeciders(statement)
	if len(commands) == 0 {
		return nil
	}

	last := commands[len(commands)-1]
	return append([]string{last.Name()}, last.Args()...)
}

// addCondition records test, which guards the commands up to end. If one of those commands is exit,
// test also guards the rest of the line.
func (r *scriptReader) addCondition(test syntax.Node, end syntax.Pos, isBranch bool) {
	after := r.Commands[r.indexAt(test.End()):]
	c := Condition{Before: r.Commands[:r.indexAt(test.Pos())], Guarded: r.between(test.End(), end), IsBranch: isBranch}
	if slices.ContainsFunc(c.Guarded, func(c Command) bool { return c.Name() == "exit" }) {
		c.Guarded = after
	}
	if statement, ok := test.(*syntax.Stmt); ok {
		c.Deciders = r.findDeciders(statement)
	}

	for sources := []syntax.Node{test}; len(c.Commands) < MaxLine && len(sources) > 0; sources = sources[1:] {
		c.Commands = append(c.Commands, r.between(sources[0].Pos(), sources[0].End())...)

		syntax.Walk(sources[0], func(node syntax.Node) bool {
			if use, ok := node.(*syntax.ParamExp); ok && use.Param != nil && !slices.Contains(c.Variables, use.Param.Value) {
				c.Variables = append(c.Variables, use.Param.Value)
				sources = append(sources, r.assignments[use.Param.Value]...)
			}
			return true
		})
	}

	c.Variables = slices.DeleteFunc(c.Variables, func(name string) bool { return r.assignments[name] != nil })
	r.Conditions = append(r.Conditions, c)
}

// indexAt returns the index in Commands of the first command that starts at or after pos.
func (r *scriptReader) indexAt(pos syntax.Pos) int {
	return sort.Search(len(r.starts), func(i int) bool { return !pos.After(r.starts[i]) })
}

func (r *scriptReader) between(from, to syntax.Pos) []Command {
	first := r.indexAt(from)
	return r.Commands[first:max(first, r.indexAt(to))]
}
