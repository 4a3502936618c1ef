// Package rights has the commands for ACLs, stored users and quotas.
package rights
