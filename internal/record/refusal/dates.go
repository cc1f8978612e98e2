package refusal

// Dates describes dates that a store's clock gave, but that are now in its future. Callers cannot
// derive these facts, because their data may mix several clocks.
type Dates struct {
	Blocks bool  // of a refusal or state: such a date blocks the key
	Hour   int32 // of a refusal: the store's time, in hours since 1970

	SetBack  bool // of an entry: the clock has been set back since a write to the key
	RanSince bool // of an entry: SetBack, and the last run has ended since then
}
