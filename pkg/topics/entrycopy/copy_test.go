package entrycopy

import "testing"

func TestMalformedPositionIsNone(t *testing.T) {
	for _, text := range []string{"", "1", "1:", ":1", "-1:1", "1:-1", "1:2:3", "9223372036854775808:0", "a:b"} {
		if _, _, ok := parsePosition([]byte(text)); ok {
			t.Errorf("%q is taken", text)
		}
	}
}
