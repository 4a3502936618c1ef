package policy

import "fmt"

// AtLeast words the errors of settings whose values are out of range. The Validate methods of options join them with errors.Join,
// so that an operator learns of all wrong values at one start, each under the name of its setting.

// AtLeast returns an error if the value of a setting is too low.
func AtLeast[T ~int | ~int64](setting string, value, least T) error {
	if value < least {
		return fmt.Errorf("%s is %d, must be at least %d", setting, value, least)
	}
	return nil
}
