package schemabridge

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/schemas/schema"
	"geminga/pkg/schemas/schemacodec"
)

// maxTargets bounds the schemas that are tried for one batch.
const maxTargets = 4

var errMixed = errors.New("it cannot be converted to the one schema in which the consumer gets its batch")

// unify returns the one schema that an entry can name, and rewrites the values of the others. Delivering the entry in parts
// would lose messages: clients acknowledge all of it when they are done with one part.
//
// writers has nil for a message without a mark.
func (t *Translator) unify(messages []kafkabatch.Message, writers []*writer) *writer {
	bare := &writer{form: t.own, version: kafkabatch.NoVersion}
	var targets []*writer
	for i, m := range messages {
		if m.Value == nil || m.Fault != nil {
			continue
		}
		writers[i] = cmp.Or(writers[i], bare)
		if len(targets) < maxTargets && !slices.Contains(targets, writers[i]) {
			targets = append(targets, writers[i])
		}
	}
	if slices.ContainsFunc(writers, func(w *writer) bool { return w != nil && w.needsOwn }) {
		return t.rewriteAsOwn(messages, writers)
	}
	if len(targets) == 1 {
		return targets[0]
	}
	targets = slices.DeleteFunc(targets, func(w *writer) bool { return w == bare })
	slices.SortFunc(targets, func(a, b *writer) int { return cmp.Compare(b.version, a.version) })
	if v := t.ownVersion(); v != nil {
		targets = append(targets, &writer{form: t.own, version: v.Version})
	}
	best, result, fewest := bare, messages, len(messages)+1
	for i := 0; i < len(targets) && fewest > 0; i++ {
		attempt := slices.Clone(messages)
		if faults := t.rewriteAll(attempt, writers, targets[i]); faults < fewest {
			best, result, fewest = targets[i], attempt, faults
		}
	}
	copy(messages, result)
	return best
}

// rewriteAsOwn applies the defaults and aliases of the consumer's schema, for a client that does not.
func (t *Translator) rewriteAsOwn(messages []kafkabatch.Message, writers []*writer) *writer {
	own := &writer{form: t.own, version: kafkabatch.NoVersion}
	if v := t.ownVersion(); v != nil {
		own.version = v.Version
	}
	t.rewriteAll(messages, writers, own)
	return own
}

func (t *Translator) rewriteAll(messages []kafkabatch.Message, writers []*writer, target *writer) (faults int) {
	rewriters, room := map[*writer]schemacodec.Rewriter{}, kafkabatch.MaxInflated
	for i, w := range writers {
		if w == nil || w == target {
			continue
		}
		if rewriters[w] == nil {
			rewriters[w] = t.rewriter(w.form, target.form)
		}
		m := &messages[i]
		if room < 0 { // defaults can make a value any size
			m.Fault = errMixed
		} else if value, err := rewriters[w](m.Value); err != nil {
			m.Fault = fmt.Errorf("%w: %w", errMixed, err)
		} else {
			m.Value, room = value, room-len(value)
			m.Fault = misreading(target.reading, value)
		}
		if m.Fault != nil {
			faults++
		}
	}
	return faults
}

// rewriter keeps all that the consumer reads of a value. With AUTO_CONSUME that is all that was written.
func (t *Translator) rewriter(from, to *form) schemacodec.Rewriter {
	switch {
	case from.kind == to.kind && from.kind != schema.Avro && from.message == to.message: // fields go by their numbers or names
		return func(value []byte) ([]byte, error) { return value, nil }
	case t.declared.Type == schema.AutoConsume:
		return schemacodec.NewRewriter(from.codec, to.codec, from.codec)
	}
	return schemacodec.NewRewriter(from.codec, to.codec, t.own.codec)
}
