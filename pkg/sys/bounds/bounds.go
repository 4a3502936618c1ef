package bounds

import "fmt"

// AtLeast returns an error if the value of a setting is too low.
func AtLeast[T ~int | ~int64](setting string, value, least T) error {
	if value < least {
		return fmt.Errorf("%s is %d, must be at least %d", setting, value, least)
	}
	return nil
}
