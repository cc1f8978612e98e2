package kafka

import "github.com/lockrun/lockrun/internal/storekit/reopen"

func init() { reopen.Register[*Store]() }
