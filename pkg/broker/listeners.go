package broker

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"geminga/pkg/metadata"
)

// A client that names a listener is told the brokers' addresses of that name (advertisedListeners). Each broker stores
// its own in the metadata, for those that redirect to it.

// ErrNoListener says that a lookup names a listener that is not among this broker's.
var ErrNoListener = errors.New("advertisedListeners has no listener of this name")

// storeListeners tries until it has succeeded or ctx ends.
func (s *Server) storeListeners(ctx context.Context) {
	value, _ := json.Marshal(s.opts.Listeners) // strings always encode
	txn := metadata.Txn{}.Then(metadata.Put(metadata.ListenersKey(s.ServiceURL()), value))
	for {
		if _, err := s.Directory().commit(ctx, txn); err == nil || !receive(ctx, time.After(time.Second)) {
			return
		}
	}
}

// ListenerURL translates the service URL of a broker for a client that names a listener; "" names none. Another broker
// that has no such listener keeps its URL, and tells the client itself.
func (d Directory) ListenerURL(ctx context.Context, serviceURL, listener string) (string, error) {
	own, ok := d.server.opts.Listeners[listener]
	switch {
	case listener == "":
		return serviceURL, nil
	case !ok:
		return "", fmt.Errorf("%w: %q", ErrNoListener, clip(listener, 100))
	case serviceURL == d.server.ServiceURL():
		return own, nil
	}
	var theirs map[string]string
	item, err := d.get(ctx, metadata.ListenersKey(serviceURL))
	if item.Version != 0 {
		err = json.Unmarshal(item.Value, &theirs)
	}
	return cmp.Or(theirs[listener], serviceURL), err
}
