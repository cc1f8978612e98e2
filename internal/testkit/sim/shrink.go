package sim

import (
	"cmp"
	"reflect"
	"slices"
	"testing"

	"github.com/lockrun/lockrun/internal/client/holder"
)

// Shrink returns a smaller plan that still breaks the rule. It leaves out steps and stores, and sets fields to zero.
func Shrink(t *testing.T, plan Plan, rule Rule) Plan {
	for shrunk := true; shrunk; {
		shrunk = false

		for i := 0; ; {
			smaller := simplifications(plan)
			if i >= len(smaller) {
				break
			}

			if Play(t, smaller[i]).Breaks(rule) {
				plan, shrunk = smaller[i], true
			} else {
				i++
			}
		}
	}

	return plan
}

// simplifications returns the plans that have one thing less.
func simplifications(plan Plan) (all []Plan) {
	with := func(change func(*Plan)) {
		p := plan
		p.Steps, p.Stores = slices.Clone(p.Steps), slices.Clone(p.Stores)
		change(&p)

		if !slices.ContainsFunc(p.Steps, isRefusedAtOnce) {
			all = append(all, p)
		}
	}

	for i := range plan.Steps {
		with(func(p *Plan) { p.Steps = slices.Delete(p.Steps, i, i+1) })
	}
	for i := 1; i < len(plan.Stores); i++ {
		with(func(p *Plan) { p.Stores = slices.Delete(p.Stores, i, i+1) })
	}
	if plan.Keep != 0 {
		with(func(p *Plan) { p.Keep = 0 })
	}

	for i, store := range plan.Stores {
		for _, simpler := range withOneZero(reflect.ValueOf(store)) {
			with(func(p *Plan) { p.Stores[i] = simpler.Interface().(Store) })
		}
	}
	for i, step := range plan.Steps {
		for _, simpler := range withOneZero(reflect.ValueOf(step)) {
			with(func(p *Plan) { p.Steps[i] = simpler.Interface().(Step) })
		}
	}

	return all
}

// isRefusedAtOnce reports whether a step is a run that names its own key again, which lockrun would not start.
func isRefusedAtOnce(step Step) bool {
	r, isRun := step.(Run)
	return isRun && holder.CheckKeys(cmp.Or(r.Key, defaultKey), r.further()) != nil
}

// withOneZero returns copies of a struct, each with one more field zero. Times, roles and verbs stay.
func withOneZero(v reflect.Value) (all []reflect.Value) {
	for i := range v.NumField() {
		field := v.Field(i)
		if field.IsZero() || slices.Contains([]string{"At", "Role", "Verb"}, v.Type().Field(i).Name) {
			continue
		}

		values := []reflect.Value{reflect.Zero(field.Type())}
		if field.Kind() == reflect.Struct {
			values = append(values, withOneZero(field)...)
		}

		for _, value := range values {
			simpler := reflect.New(v.Type()).Elem()
			simpler.Set(v)
			simpler.Field(i).Set(value)
			all = append(all, simpler)
		}
	}

	return all
}
