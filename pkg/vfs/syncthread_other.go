//go:build !linux || !(amd64 || arm64)

package vfs

// syncThread does not exist here: Syncer makes ordinary calls.
type syncThread struct{}

func startSyncThread() *syncThread { return nil }

func (*syncThread) writeAndSync(*diskFile, []byte, int64) (syncErrors, bool) {
	return syncErrors{}, false
}

func (*syncThread) stop() {}
