package bookieclient

import (
	"context"
	"fmt"

	"geminga/pkg/storage/bookierpc"
	"geminga/pkg/storage/metadata"
)

// mergedBytes bounds the keys and values of a merged transaction.
const mergedBytes = 256 << 10

// committer merges concurrent metadata transactions into few.
type committer struct {
	*env
	meta    *bookierpc.Metadata
	batches batcher[struct{}, commit]
}

type commit struct {
	txn  metadata.Txn
	done func(metadata.Outcome, error)
}

// Commit applies a transaction. A refusal (metadata.ErrBadVersion, ErrBadTxn, ErrTooLarge) is in Outcome.Err with a nil
// error. An error means that the outcome is unknown, ledger.ErrUnknown, or that nothing was done.
// Concurrent transactions on different keys may be applied as one, and then share a revision.
func (c *Client) Commit(txn metadata.Txn, done func(metadata.Outcome, error)) {
	if isRepeatable(&txn) {
		c.committer.batches.add(struct{}{}, commit{txn, done})
		return
	}
	c.async(func() { c.committer.commitTogether([]commit{{txn, done}}) })
}

func (cm *committer) send(_ struct{}, all []commit, ended func()) {
	cm.async(func() {
		defer ended()
		for {
			n := mergeable(all)
			first := all[:n]
			if all = all[n:]; len(all) == 0 {
				cm.commitTogether(first)
				return
			}
			cm.async(func() { cm.commitTogether(first) })
		}
	})
}

// mergeable counts the first transactions that fit into one: none of them uses a key that an earlier one writes, so
// together they do what they would do in turn.
func mergeable(all []commit) int {
	written, size, parts := make(map[string]bool, len(all)), 0, 0
	for i, c := range all {
		clash := false
		for _, cond := range c.txn.Conditions {
			clash, size = clash || written[cond.Key], size+len(cond.Key)
		}
		for _, op := range c.txn.Ops {
			clash, size = clash || written[op.Key], size+len(op.Key)+len(op.Value)
			written[op.Key] = true
		}
		parts += max(len(c.txn.Conditions), len(c.txn.Ops))
		if clash || size > mergedBytes || parts > metadata.MaxTxnParts {
			return max(i, 1)
		}
	}
	return len(all)
}

// commitTogether sends transactions as one. If that is refused, each half is tried by itself, so only the transaction that
// caused a refusal gets it.
func (cm *committer) commitTogether(all []commit) {
	var txn metadata.Txn
	for _, one := range all {
		txn.Conditions, txn.Ops = append(txn.Conditions, one.txn.Conditions...), append(txn.Ops, one.txn.Ops...)
	}
	ctx, cancel := context.WithTimeout(cm.ctx, cm.opts.CallTimeout)
	defer cancel()
	out, err := cm.meta.Commit(ctx, txn, isRepeatable(&all[0].txn))
	if err == nil && out.Err == nil && len(out.Versions) != len(txn.Ops) {
		err = fmt.Errorf("commit: %w: %d versions for %d operations", bookierpc.ErrProtocol, len(out.Versions), len(txn.Ops))
	}
	if half := len(all) / 2; out.Err != nil && half > 0 {
		cm.async(func() { cm.commitTogether(all[half:]) })
		cm.commitTogether(all[:half])
		return
	}
	for _, one := range all {
		own := out
		n := len(one.txn.Ops)
		if err == nil && out.Err == nil {
			own.Versions, out.Versions = out.Versions[:n:n], out.Versions[n:]
		}
		one.done(own, cm.orShutdown(err))
	}
}
