// Encodes and decodes the types in messages.go.

package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
)

// labMessage holds one of the messageTypes. Its JSON begins with the name of that type.
type labMessage struct{ value any }

func (m labMessage) encode() []byte {
	kind := reflect.TypeOf(m.value)
	for _, known := range messageTypes {
		if kind == reflect.TypeOf(known) && kind.Kind() == reflect.Struct {
			fields := labJSON(m.value)
			if fields[0] = ','; len(fields) == 2 {
				fields = fields[1:]
			}
			return fmt.Appendf(nil, `{"type":"%s"%s`, kind.Name(), fields)
		}
	}
	if kind != nil && kind.Kind() == reflect.Pointer {
		panic(fmt.Sprintf("send the %s itself, not a pointer to it", kind.Elem().Name()))
	}
	panic(fmt.Sprintf("cannot send %v, which is not among the structs in messageTypes, in messages.go", kind))
}

func (m *labMessage) UnmarshalJSON(text []byte) error {
	name := string(bytes.SplitN(text, []byte(`"`), 5)[3]) // A message comes back as we wrote it.
	for _, known := range messageTypes {
		if kind := reflect.TypeOf(known); kind.Name() == name {
			pointer := reflect.New(kind)
			err := json.Unmarshal(text, pointer.Interface())
			m.value = pointer.Elem().Interface()
			return err
		}
	}
	return fmt.Errorf("%s is not in messageTypes", name)
}

var labCheckedTypes = map[reflect.Type]bool{}

func labJSON(value any) []byte {
	if kind := reflect.TypeOf(value); !labCheckedTypes[kind] {
		labCheckType(kind, kind.Name(), map[reflect.Type]bool{})
		labCheckedTypes[kind] = true
	}
	text, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return text
}

// labCheckType panics if encoding/json would silently lose a part of a value.
func labCheckType(kind reflect.Type, path string, seen map[reflect.Type]bool) {
	if seen[kind] {
		return
	}
	seen[kind] = true
	switch kind.Kind() {
	case reflect.Interface:
		panic(path + " would lose its type in JSON; give it a concrete type")
	case reflect.Array, reflect.Map, reflect.Pointer, reflect.Slice:
		labCheckType(kind.Elem(), path, seen)
	case reflect.Struct:
		for _, field := range reflect.VisibleFields(kind) {
			name := path + "." + field.Name
			if !field.IsExported() && !field.Anonymous {
				panic(name + " is not exported, so it would be lost; begin its name with a capital letter")
			}
			for _, known := range messageTypes {
				if kind == reflect.TypeOf(known) && strings.EqualFold(field.Name, "type") {
					panic(name + " clashes with the type of the message; give it another name")
				}
			}
			labCheckType(field.Type, name, seen)
		}
	}
}
