package schema

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
)

// qualify returns the full name that a name stands for within a namespace.
func qualify(name, namespace string) string {
	if namespace == "" || strings.Contains(name, ".") {
		return strings.TrimPrefix(name, ".")
	}
	return namespace + "." + name
}

// definedName returns the full name of a record, enum or fixed.
func definedName(o object, namespace string) (string, error) {
	if own, ok := o["namespace"].(string); ok {
		namespace = own
	}
	name, _ := o["name"].(string)
	full := qualify(name, namespace)
	if slices.Contains(primitiveNames, full) {
		return "", fmt.Errorf("%s is the name of a primitive type", full)
	}
	for part := range strings.SplitSeq(full, ".") {
		if err := checkName(part); err != nil {
			return "", err
		}
	}
	return full, nil
}

func checkName(name string) error {
	if name == "" {
		return errors.New("a name is missing or empty")
	}
	if len(name) > maxNameSize {
		return nameTooLong(name)
	}
	for i, c := range name {
		if !unicode.IsLetter(c) && c != '_' && c != '$' && (i == 0 || !unicode.IsDigit(c)) {
			return fmt.Errorf("the name %q cannot have %q at offset %d", name, c, i)
		}
	}
	return nil
}

func nameTooLong(name string) error {
	return fmt.Errorf("the name %.40q… has %d bytes, the limit is %d", name, len(name), maxNameSize)
}
