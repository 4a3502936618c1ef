// Package jsondef parses JSON Schemas, and decides whether one accepts all that another does. That question has no cheap
// answer in general, so schemas are compared keyword by keyword, and in doubt the answer is no. As in Confluent's registry, a
// property with a default may become required, oneOf is taken for anyOf, and format is not compared.
//
// It opens no file and no URL: the caller supplies all that $ref may name.
package jsondef
