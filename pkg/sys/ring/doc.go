// Package ring has a queue that allocates nothing once it has reached its size, for what waits on the paths of publishing and
// dispatch. It has no bound and no lock: one executor owns each queue, and work is bounded where it enters the broker.
package ring
