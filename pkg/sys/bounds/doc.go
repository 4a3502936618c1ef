// Package bounds words the errors of settings whose values are out of range. The Validate methods of options join them with
// errors.Join, so that an operator learns of all wrong values at one start, each under the name of its setting.
package bounds
