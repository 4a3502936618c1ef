// Package functions runs functions and connectors on Pulsar's own worker, against Geminga.
package functions
