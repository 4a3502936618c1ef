package client

import (
	"slices"

	"geminga/pkg/messaging/entryformat"
)

// maxAssemblies is how many chunked messages a consumer joins at a time.
const maxAssemblies = 100

// assembly is a chunked message whose last chunk has not yet come.
type assembly struct {
	partition *partitionConsumer
	uuid      string
	body      []byte
	chunks    []Position
}

// joinChunk reports whether e is the last chunk of its message, and then gives it the whole body. A chunk whose predecessors
// are missing is not acknowledged, since its message may still be delivered whole.
func (k *Consumer) joinChunk(e *entry) bool {
	pc, chunk := e.partition, int(e.meta.ChunkID)
	i := slices.IndexFunc(k.chunked, func(a *assembly) bool { return a.partition == pc && a.uuid == string(e.meta.UUID) })
	if i < 0 && chunk == 0 {
		i, k.chunked = len(k.chunked), append(k.chunked, &assembly{partition: pc, uuid: string(e.meta.UUID)})
	}
	if i < 0 || chunk < 0 || chunk > len(k.chunked[i].chunks) {
		pc.entryDone(e.position)
		return false
	}
	a := k.chunked[i]
	if chunk < len(a.chunks) {
		if a.chunks[chunk] != e.position { // its producer has sent it twice
			pc.skip(e.position)
		}
		return false
	}
	a.body = append(a.body, e.section.Body...)
	if chunk == int(e.meta.Chunks)-1 {
		e.section.Body, e.earlierChunks = a.body, a.chunks
		k.chunked = slices.Delete(k.chunked, i, i+1)
		return true
	}
	a.chunks = append(a.chunks, e.position)
	k.boundAssemblies()
	return false
}

func (k *Consumer) boundAssemblies() {
	size := 0
	for _, a := range k.chunked {
		size += len(a.body) + 16*len(a.chunks)
	}
	for len(k.chunked) > maxAssemblies || size > entryformat.MaxUncompressedSize {
		a := k.chunked[0]
		k.client.opts.Logger.Warn("a chunked message is too large or was never finished, and is passed over", "topic",
			a.partition.topic, "uuid", a.uuid)
		size -= len(a.body) + 16*len(a.chunks)
		k.chunked = slices.Delete(k.chunked, 0, 1)
	}
}
