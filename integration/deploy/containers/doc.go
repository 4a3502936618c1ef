// Package containers runs the compose files of deploy/docker as docs/start/containers.md tells a newcomer to. It needs a Docker
// engine on Linux and the images, so it runs only by make containers.
package containers
