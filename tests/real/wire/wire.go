// Package wire builds and reads protobuf messages by field number, so that the suite needs no generated code.
package wire

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
)

// Message is an encoded protobuf message. The zero value is the empty message.
type Message []byte

// WithBytes appends a string, bytes or message field. Like proto3, it omits an empty value.
func (m Message) WithBytes(field protowire.Number, value []byte) Message {
	if len(value) == 0 {
		return m
	}
	return protowire.AppendBytes(protowire.AppendTag(m, field, protowire.BytesType), value)
}

// WithUint appends an integer or enum field. Like proto3, it omits zero.
func (m Message) WithUint(field protowire.Number, value uint64) Message {
	if value == 0 {
		return m
	}
	return protowire.AppendVarint(protowire.AppendTag(m, field, protowire.VarintType), value)
}

// Repeated returns every value of a string, bytes or message field.
func (m Message) Repeated(field protowire.Number) []Message {
	var values []Message
	for _, encoded := range m.find(field, protowire.BytesType) {
		value, _ := protowire.ConsumeBytes(encoded)
		values = append(values, value)
	}
	return values
}

// Bytes returns a string, bytes or message field, or nil if the field is absent.
func (m Message) Bytes(field protowire.Number) Message {
	if values := m.Repeated(field); len(values) > 0 {
		return values[0]
	}
	return nil
}

// Uint returns an integer or enum field, or zero if the field is absent.
func (m Message) Uint(field protowire.Number) (value uint64) {
	for _, encoded := range m.find(field, protowire.VarintType) {
		value, _ = protowire.ConsumeVarint(encoded)
	}
	return value
}

// find returns the encoded values of a field. It stops at the first malformed field.
func (m Message) find(field protowire.Number, kind protowire.Type) (values [][]byte) {
	for len(m) > 0 {
		number, actual, length := protowire.ConsumeField(m)
		if length < 0 {
			break
		}
		if number == field && actual == kind {
			_, _, tag := protowire.ConsumeTag(m)
			values = append(values, m[tag:length])
		}
		m = m[length:]
	}
	return values
}

// Codec lets gRPC send a Message and receive into a *Message.
type Codec struct{}

func (Codec) Name() string { return "proto" }

func (Codec) Marshal(value any) ([]byte, error) {
	message, ok := value.(Message)
	if !ok {
		return nil, fmt.Errorf("cannot encode %T", value)
	}
	return message, nil
}

func (Codec) Unmarshal(data []byte, target any) error {
	message, ok := target.(*Message)
	if !ok {
		return fmt.Errorf("cannot decode into %T", target)
	}
	*message = append(Message(nil), data...)
	return nil
}
