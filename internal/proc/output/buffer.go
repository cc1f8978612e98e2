package output

import (
	"slices"
	"strings"
	"sync"
	"unicode/utf8"
)

type stream int

const (
	stdoutStream stream = iota
	stderrStream
)

// lookBack is how many bytes before a cut are needed to tell whether the cut splits a UTF-8
// character.
const lookBack = utf8.UTFMax - 1

// buffer holds the last size bytes of the command's stdout and stderr, in the order in which
// lockrun read them.
//
// The read order can differ from the write order, so a backlog of old output in one pipe could
// evict the final lines from the other pipe. To prevent that, part of the buffer is reserved for
// each stream; see share.
type buffer struct {
	size int

	mu      sync.Mutex
	chunks  []chunk
	held    [2]int    // number of buffered bytes, indexed by stream
	dropped [2]string // the last lookBack bytes that trim has discarded, indexed by stream
	err     error     // last error from forwarding the output
}

type chunk struct {
	from stream
	text string
}

func (b *buffer) share(s stream) int {
	if s == stderrStream {
		return b.size / 2
	}
	return b.size / 8
}

// intake returns how many bytes from the end of a stream can affect the buffer's contents.
func (b *buffer) intake() int { return b.size + lookBack }

// add appends a copy of text, or of only its last b.intake bytes if text is longer.
func (b *buffer) add(from stream, text []byte) {
	text = text[max(len(text)-b.intake(), 0):]
	if len(text) == 0 {
		return
	}

	b.mu.Lock()
	defer b.mu.Unlock()

	b.chunks = append(b.chunks, chunk{from: from, text: string(text)})
	b.held[from] += len(text)

	if b.excess() > b.size { // trim in batches, because trimming on every write is too slow
		b.trim()
	}
}

// addFile adds output that the command wrote directly to a file. lockrun reads the file afterwards
// and cannot tell how stdout and stderr were interleaved, so it places stdout first.
func (b *buffer) addFile(from stream, text []byte) {
	if from == stderrStream {
		b.add(from, text)
		return
	}

	b.mu.Lock()
	defer b.mu.Unlock()

	b.chunks = slices.Insert(b.chunks, 0, chunk{from: from, text: string(text)})
	b.held[from] += len(text)
}

func (b *buffer) clone() *buffer {
	b.mu.Lock()
	defer b.mu.Unlock()

	return &buffer{size: b.size, chunks: slices.Clone(b.chunks), held: b.held, dropped: b.dropped}
}

func (b *buffer) excess() int { return b.held[stdoutStream] + b.held[stderrStream] - b.size }

// trim discards the oldest bytes until the buffer fits in b.size. It never shrinks stdout or stderr
// below b.share, so that one stream cannot push out the other.
func (b *buffer) trim() {
	for i, c := range b.chunks {
		drop := max(0, min(len(c.text), b.excess(), b.held[c.from]-b.share(c.from)))
		b.chunks[i].text = c.text[drop:]
		b.held[c.from] -= drop

		if drop > 0 {
			end := b.dropped[c.from] + c.text[max(drop-lookBack, 0):drop]
			b.dropped[c.from] = end[max(len(end)-lookBack, 0):]
		}
	}

	b.chunks = slices.DeleteFunc(b.chunks, func(c chunk) bool { return c.text == "" })
}

// fragment returns how many of the first buffered bytes of s belong to a UTF-8 character whose
// start was discarded. It decodes that character, so that output in other encodings stays intact.
func (b *buffer) fragment(s stream) int {
	text, cut := b.dropped[s], len(b.dropped[s])
	for _, c := range b.chunks {
		if c.from == s && len(text) < cut+lookBack {
			text += c.text
		}
	}

	for start := range cut {
		if _, size := utf8.DecodeRuneInString(text[start:]); start+size > cut {
			return start + size - cut
		}
	}
	return 0
}

func (b *buffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.trim()

	var all strings.Builder
	skip := [2]int{b.fragment(stdoutStream), b.fragment(stderrStream)}
	for _, c := range b.chunks {
		n := min(skip[c.from], len(c.text))
		skip[c.from] -= n
		all.WriteString(c.text[n:])
	}
	return all.String()
}

func (b *buffer) fail(err error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.err = err
}

func (b *buffer) failure() error {
	b.mu.Lock()
	defer b.mu.Unlock()

	return b.err
}
