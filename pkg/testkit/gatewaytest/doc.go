// Package gatewaytest is a stage for tests of the WebSocket API and the REST producer: a broker in virtual time with
// authentication and authorization, and a gateway to it. A token is the name of its role. "root" is a superuser, "brief" expires
// after a minute, and one that begins with "forged" is refused. A password is right if it is "secret".
package gatewaytest
