// Package brokerconf has the settings of brokerd, one file for each subject. It reads them, checks that they go together, and
// turns them into the options of the broker and its front ends. It opens nothing.
package brokerconf
