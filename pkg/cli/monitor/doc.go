// Package monitor has the commands that show how a cluster is doing: cluster status once, with an exit code for scripts, and top
// again and again. Both ask one broker, which collects the figures of all. A role that is no superuser sees the totals of its own
// topics.
package monitor
