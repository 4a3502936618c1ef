// Package install installs Geminga in each way of docs/start/install.md and runs what was installed: the packages and a clone
// in an empty Debian that boots systemd, and the pods of the Helm chart in Docker. Those tests run only by
// make campaign WHAT=install and WHAT=chart.
package install
