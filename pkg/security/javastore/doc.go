// Package javastore converts the files of Java's keytool to PEM, for the settings of brokers and for the client.properties of
// Kafka's tools. As in Java, the content decides whether a file is read as JKS or as PKCS12, whatever type its user has named.
package javastore
