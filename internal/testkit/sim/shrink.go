package sim

import (
	"cmp"
	"reflect"
	"slices"
	"testing"

	"github.com/lockrun/lockrun/internal/client/holder"
)

// Shrink returns a smaller plan that still violates rule. It removes steps and stores, and sets
// fields to zero.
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

// simplifications returns the plans that result from removing one step or store, or from zeroing
// one field.
func simplifications(plan Plan) (all []Plan) {
	with := func(change func(*Plan)) {
		p := plan
		p.Steps, p.Stores = slices.Clone(p.Steps), slices.Clone(p.Stores)
		change(&p)

		lacksTicks := (p.Moves || p.Zones) && slices.ContainsFunc(p.Steps, isUnscheduledRun)
		lacksLimit := p.OneFile && slices.ContainsFunc(p.Steps, isUnlimitedInstall)
		if !lacksTicks && !lacksLimit && !slices.ContainsFunc(p.Steps, hasDuplicateKey) {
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

// hasDuplicateKey reports whether step is a run that repeats its own key as an additional key,
// which lockrun rejects.
func hasDuplicateKey(step Step) bool {
	r, isRun := step.(Run)
	return isRun && holder.CheckKeys(cmp.Or(r.Key, defaultKey), r.additionalKeys()) != nil
}

func isUnscheduledRun(step Step) bool {
	r, isRun := step.(Run)
	return isRun && r.Schedule == ""
}

func isUnlimitedInstall(step Step) bool {
	i, isInstall := step.(Install)
	return isInstall && i.Attempts == 0
}

// withOneZero returns copies of the struct v, each with one more field set to zero. It never zeroes
// At, Role or Verb.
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
