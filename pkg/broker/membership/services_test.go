package membership

import (
	"testing"
)

func TestShortURLs(t *testing.T) {
	for _, id := range []string{"a:1", "[::1]:1"} {
		for _, url := range []string{"", "https://a:2", "https://ab:2", "https://a", "https://[::1]:2"} {
			if short := shortenURL(url, id); expandURL(short, id) != url {
				t.Errorf("%s of %s travels as %s", url, id, short)
			}
		}
	}
}
