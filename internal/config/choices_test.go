package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestChoicesMatchTheHelp(t *testing.T) {
	for _, o := range Options {
		names := o.Choices()
		if names == nil {
			continue
		}

		t.Run(o.Name, func(t *testing.T) {
			if want := strings.Join(names, "|"); o.Arg != want {
				t.Errorf("Arg is %q, want %q", o.Arg, want)
			}
			if o.Def != names[0] {
				t.Errorf("Def is %q, but the zero value is %q", o.Def, names[0])
			}

			for _, name := range names {
				s := &resolver{cfg: defaults()}
				err := s.put(&o, name, fromFlag)
				if got := fmt.Sprint(o.at(s.cfg)); err != nil || got != name {
					t.Errorf("%q is read as %q, with the error %v", name, got, err)
				}
			}
		})
	}
}
