// Package packages has the commands for the stored code of functions and connectors.
//
// They list and delete. Uploading, and the functions themselves, are left to pulsar-admin, which knows the forms of the worker.
package packages
