package main

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"strings"
)

// mutant is one deliberate change to the code. Its name has no line number, so that it stays the
// same when other parts of the file are edited.
type mutant struct {
	number int    // starts at 1
	place  string // FILE:LINE
	name   string // FUNCTION: CODE -> EFFECT
}

// rewriter inserts all mutants into a source file, each behind a run-time switch.
type rewriter struct {
	files    *token.FileSet
	source   string
	function string
	mutants  []mutant
	inserts  []insert
}

type insert struct {
	offset int
	text   string
}

// rewrite returns the file's package name and its mutated source, and appends the new mutants to
// r.mutants.
func (r *rewriter) rewrite(path, source string) (pkg, mutated string, err error) {
	r.files, r.source, r.inserts = token.NewFileSet(), source, nil
	file, err := parser.ParseFile(r.files, path, source, 0)
	if err != nil {
		return "", "", err
	}

	for _, decl := range file.Decls {
		if f, ok := decl.(*ast.FuncDecl); ok {
			r.function = f.Name.Name
			ast.Inspect(f, r.visit)
		}
	}

	slices.SortStableFunc(r.inserts, func(a, b insert) int { return cmp.Compare(a.offset, b.offset) })
	for _, in := range slices.Backward(r.inserts) {
		source = source[:in.offset] + in.text + source[in.offset:]
	}
	return file.Name.Name, source, nil
}

func (r *rewriter) visit(node ast.Node) bool {
	switch n := node.(type) {
	case *ast.IfStmt:
		r.condition(n.Cond)
	case *ast.SwitchStmt:
		for _, clause := range n.Body.List {
			if n.Tag == nil {
				r.condition(clause.(*ast.CaseClause).List...)
			}
		}
	case *ast.BinaryExpr:
		if isLogical(n) {
			r.clause(n.X, n.Op == token.LAND)
			r.clause(n.Y, n.Op == token.LAND)
		}
	case *ast.BlockStmt:
		r.statements(n.List)
	case *ast.CaseClause:
		r.statements(n.Body)
	}
	return true
}

func isLogical(e ast.Expr) bool {
	b, ok := e.(*ast.BinaryExpr)
	return ok && (b.Op == token.LAND || b.Op == token.LOR)
}

// condition adds two mutants per branch condition, which force it to false and to true.
func (r *rewriter) condition(all ...ast.Expr) {
	for _, e := range all {
		r.clause(e, false)
		r.clause(e, true)
	}
}

// clause adds a mutant that forces the value of e. It skips && and || expressions, whose operands
// get their own mutants.
func (r *rewriter) clause(e ast.Expr, to bool) {
	if !isLogical(e) {
		r.wrap(e, fmt.Sprint(to), fmt.Sprintf("mutantForce(%d, %t, ", len(r.mutants)+1, to), ")")
	}
}

// statements adds one mutant per call, increment, decrement or assignment in list, which removes
// that statement. It skips := declarations.
func (r *rewriter) statements(list []ast.Stmt) {
	for _, s := range list {
		assign, isAssign := s.(*ast.AssignStmt)
		_, isCall := s.(*ast.ExprStmt)
		_, isStep := s.(*ast.IncDecStmt)
		if isCall || isStep || isAssign && assign.Tok != token.DEFINE {
			r.wrap(s, "removed", fmt.Sprintf("if !mutantIs(%d) { ", len(r.mutants)+1), " }")
		}
	}
}

func (r *rewriter) wrap(n ast.Node, effect, before, after string) {
	from, to := r.files.Position(n.Pos()), r.files.Position(n.End())
	code, _, _ := strings.Cut(r.source[from.Offset:to.Offset], "\n")

	r.mutants = append(r.mutants, mutant{
		number: len(r.mutants) + 1,
		place:  fmt.Sprintf("%s:%d", from.Filename, from.Line),
		name:   fmt.Sprintf("%s: %s -> %s", r.function, code, effect),
	})
	r.inserts = append(r.inserts, insert{offset: from.Offset, text: before})
	r.inserts = slices.Insert(r.inserts, 0, insert{offset: to.Offset, text: after}) // inner wrappers close first
}
