// Package accessapi has the bodies and the answers of the REST routes for ACLs, users and quotas, and tells by which rule a role
// may do something. Package admin has the routes, and checks their needs. No answer has a user's salts or keys.
package accessapi
