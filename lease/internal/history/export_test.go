package history

const KeysAtOnce, MostOpen = keysAtOnce, mostOpen
