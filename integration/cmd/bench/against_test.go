package main

import "testing"

func TestSpread(t *testing.T) {
	for want, values := range map[string][]float64{
		"2.00 (2.00 to 2.00)": {2},
		"2.00 (1.00 to 9.00)": {9, 1, 2},
		"2.50 (1.00 to 9.00)": {3, 9, 1, 2},
	} {
		if got := spread(values); got != want {
			t.Errorf("%v: got %s, want %s", values, got, want)
		}
	}
}
