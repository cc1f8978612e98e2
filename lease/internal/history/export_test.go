package history

const KeyBatchSize, MaxOpen = keyBatchSize, maxOpen
