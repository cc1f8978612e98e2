package sim

import (
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/lockrun/lockrun/internal/client/storeset"
)

// String returns the plan as Go code, with a line for each step.
func (p Plan) String() string {
	head := literal(p.withoutSteps())
	text := strings.TrimSuffix(head, "}")
	if head != "Plan{}" {
		text += ", "
	}

	text += "Steps: []Step{\n"
	for _, step := range p.Steps {
		text += "\t" + literal(step) + ",\n"
	}
	return text + "}}"
}

func (p Plan) withoutSteps() Plan {
	p.Steps = nil
	return p
}

// literal formats part of a plan as Go code, omitting zero fields. Durations use the tests'
// constants s and ms.
func literal(part any) string {
	switch part := part.(type) {
	case time.Duration:
		if part%time.Second == 0 {
			return fmt.Sprintf("%d * s", part/time.Second)
		}
		return fmt.Sprintf("%d * ms", part/time.Millisecond)
	case storeset.Role:
		return map[storeset.Role]string{storeset.Record: "storeset.Record", storeset.Fallback: "storeset.Fallback"}[part]
	case []Store:
		var stores []string
		for _, s := range part {
			stores = append(stores, strings.TrimPrefix(literal(s), "Store"))
		}
		return "[]Store{" + strings.Join(stores, ", ") + "}"
	}

	v := reflect.ValueOf(part)
	switch v.Kind() {
	case reflect.String:
		return fmt.Sprintf("%q", part)
	case reflect.Struct:
		var fields []string
		for i := range v.NumField() {
			if !v.Field(i).IsZero() {
				fields = append(fields, v.Type().Field(i).Name+": "+literal(v.Field(i).Interface()))
			}
		}
		return v.Type().Name() + "{" + strings.Join(fields, ", ") + "}"
	}
	return fmt.Sprint(part)
}
