package verbs

import "fmt"

func doVersion(c *Call) error {
	return c.print(fmt.Sprintf("lockrun %s\n", c.Manual.Version))
}
