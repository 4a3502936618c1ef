// Package gateway is what the WebSocket API and the REST producer share. Both serve any topic on any broker, through one client
// of the binary protocol.
//
//	user ── HTTP ──▶ Gateway: who is it, and may it? ──▶ client ── in memory ──▶ this broker
//	                                                            └─ TCP or TLS ─▶ the topic's owner
//
// The client has the rights of a broker, because a user's certificate cannot be passed on, and connections are shared among
// users. So no broker checks the user's permissions after the gateway: a front end must authorize every topic that it names to
// the client, and must ask again when permissions change.
package gateway
