package manifest

import (
	"context"
	"testing"

	"geminga/pkg/backups/objectstore"
)

// listings is a store whose only hold has the key that each listing finds; an empty one finds none.
type listings struct {
	objectstore.Store
	next func() string
}

func (l listings) List(context.Context, string) ([]objectstore.Object, error) {
	if key := l.next(); key != "" {
		return []objectstore.Object{{Key: key}}, nil
	}
	return nil, nil
}

func TestAHoldThatIsReplacedDuringAListingIsFound(t *testing.T) {
	old, replacement := NewHoldKey("source", "holder"), NewHoldKey("source", "holder")
	for _, keys := range [][]string{{""}, {old, ""}, {old}} {
		holds, err := ListHolds(t.Context(), listings{next: func() string {
			if len(keys) == 0 {
				return replacement
			}
			key := keys[0]
			keys = keys[1:]
			return key
		}})
		if err != nil || len(holds) != 1 || holds[0].Key != replacement {
			t.Errorf("holds %v, error %v", holds, err)
		}
	}
}

func TestHoldsThatNeverRestAreAnError(t *testing.T) {
	if holds, err := ListHolds(t.Context(), listings{next: func() string { return NewHoldKey("source", "holder") }}); err == nil {
		t.Errorf("holds %v", holds)
	}
}
