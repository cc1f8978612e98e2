package metrics

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"

	"github.com/lockrun/lockrun/backends"
)

// writer buffers samples in the Prometheus text format. The samples of a family must be written
// consecutively.
type writer struct {
	bytes.Buffer
	last *Family
}

// sample writes one sample, preceded by the HELP and TYPE lines if it is the first of its family. f
// is nil for an unknown metric.
func (w *writer) sample(f *Family, name, labels string, v float64) {
	if f != w.last && f != nil {
		fmt.Fprintf(w, "# HELP %s %s\n# TYPE %[1]s %[3]s\n", f.Name, f.help, f.kind)
	}
	w.last = f

	for _, text := range [...]string{name, "{", labels, "} "} {
		w.WriteString(text)
	}
	w.Write(strconv.AppendFloat(w.AvailableBuffer(), v, 'f', -1, 64))
	w.WriteByte('\n')
}

var labelEscapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`)

// keyLabel formats the key label, which comes first in every sample.
func keyLabel(key string) string { return `key="` + labelEscapes.Replace(key) + `"` }

func outcomeLabel(o backends.Outcome) string { return `,outcome="` + string(o) + `"` }

func oneIf(condition bool) float64 {
	if condition {
		return 1
	}
	return 0
}
