package ledgerlist

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"geminga/pkg/log/logerror"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/sys/recordcodec"
)

// A list of FormatStores keeps its older ledgers in pages, so that it can grow for ever while its own value stays small. A page
// is a key of its own with compressed JSON. It changes only in a transaction that also puts the list.
const (
	pageLedgers = 800
	pageAfter   = 900 // ledgers that are in no page
)

// ErrMissingPage says that a list and its pages were not read at the same moment.
var ErrMissingPage = errors.New("a page of the list of ledgers is missing")

// upTo returns how many ledgers have an id of at most last.
func (i *Info) upTo(last ledger.ID) int {
	n, _ := slices.BinarySearchFunc(i.Ledgers, last+1, CompareID)
	return n
}

func (i *Info) paged() int {
	if len(i.Pages) == 0 {
		return 0
	}
	return i.upTo(i.Pages[len(i.Pages)-1])
}

// Unpaged returns how many ledgers the topic's own key holds.
func (i *Info) Unpaged() int { return len(i.Ledgers) - i.paged() }

func (i *Info) page(n int) []Ledger {
	from := 0
	if n > 0 {
		from = i.upTo(i.Pages[n-1])
	}
	return i.Ledgers[from:i.upTo(i.Pages[n])]
}

// Store returns the value of the topic's key, and the operations on its pages that must be committed with it. before is the list
// as it is stored. Store updates Pages.
func (i *Info) Store(topicKey string, before *Info) (value []byte, pages []metadata.Operation, _ error) {
	for len(i.Pages) > 0 && len(i.page(0)) == 0 {
		pages = append(pages, metadata.Delete(metadata.LedgerPageKey(topicKey, i.Pages[0])))
		i.Pages = i.Pages[1:]
	}
	for i.Format >= FormatStores && i.Unpaged() >= pageAfter && i.Ledgers[i.paged()+pageLedgers-1].Closed {
		i.Pages = append(slices.Clip(i.Pages), i.Ledgers[i.paged()+pageLedgers-1].ID)
	}
	for n, last := range i.Pages {
		if was, stored := slices.BinarySearch(before.Pages, last); stored && slices.Equal(before.page(was), i.page(n)) {
			continue
		}
		page, err := recordcodec.CompressJSON(i.page(n))
		if err != nil {
			return nil, nil, err
		}
		pages = append(pages, metadata.Put(metadata.LedgerPageKey(topicKey, last), page))
	}
	own := *i
	own.Ledgers = i.Ledgers[i.paged():]
	value, err := own.Encode()
	return value, pages, err
}

// AddPages completes a list that Decode has returned. valueOf returns the value of a key, or nil.
func (i *Info) AddPages(topicKey string, valueOf func(key string) []byte) error {
	var older []Ledger
	for _, last := range i.Pages {
		key := metadata.LedgerPageKey(topicKey, last)
		value := valueOf(key)
		if value == nil {
			return fmt.Errorf("%w: %s", ErrMissingPage, key)
		}
		var ledgers []Ledger
		if err := recordcodec.DecompressJSON(value, &ledgers); err != nil {
			return fmt.Errorf("%w: %s: %w", logerror.ErrCorrupt, key, err)
		}
		older = append(older, ledgers...)
	}
	if len(older) > 0 {
		i.Ledgers = append(older, i.Ledgers...)
	}
	return nil
}

// ValuesOf is for AddPages. It takes items that are sorted by key.
func ValuesOf(items []metadata.Item) func(key string) []byte {
	return func(key string) []byte {
		at, found := slices.BinarySearchFunc(items, key, func(item metadata.Item, key string) int {
			return strings.Compare(item.Key, key)
		})
		if !found {
			return nil
		}
		return items[at].Value
	}
}
