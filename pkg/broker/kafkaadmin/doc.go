// Package kafkaadmin is what the admin REST may ask of the front end for Kafka's protocol. Front ends do not know each other,
// so it holds only the interfaces between the two, with their types and errors. Topics have their full names here.
package kafkaadmin
