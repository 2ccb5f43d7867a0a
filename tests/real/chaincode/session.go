package main

import (
	"errors"
	"fmt"
	"sync"

	"chain.dev/real/wire"
)

// Values of ChaincodeMessage.type in Fabric's protocol between peer and chaincode.
const (
	typeRegister    = 1
	typeInit        = 3
	typeTransaction = 5
	typeCompleted   = 6
	typeError       = 7
	typeGetState    = 8
	typePutState    = 9
	typeResponse    = 13
	typeKeepalive   = 18
)

// Fields of ChaincodeMessage.
const (
	fieldType     = 1
	fieldPayload  = 3
	fieldID       = 4
	fieldProposal = 5
	fieldChannel  = 7
)

type stream interface {
	SendMsg(any) error
	RecvMsg(any) error
}

// session is the connection with one peer, which may run several calls at once.
type session struct {
	stream  stream
	sending sync.Mutex
	calls   sync.Map // transaction ID -> *call
	closed  chan struct{}
}

// serve registers the chaincode with a peer and runs the peer's calls until the stream ends.
func serve(id string, stream stream) error {
	s := &session{stream: stream, closed: make(chan struct{})}
	defer close(s.closed)
	name := wire.Message{}.WithBytes(2, []byte(id))
	s.send(wire.Message{}.WithUint(fieldType, typeRegister).WithBytes(fieldPayload, name))
	for {
		var message wire.Message
		if err := stream.RecvMsg(&message); err != nil {
			return err
		}
		transaction := string(message.Bytes(fieldID))
		switch message.Uint(fieldType) {
		case typeInit, typeTransaction:
			started := &call{session: s, request: message, replies: make(chan wire.Message, 1)}
			s.calls.Store(transaction, started)
			go started.run()
		case typeResponse, typeError:
			if waiting, ok := s.calls.Load(transaction); ok {
				waiting.(*call).replies <- message
			}
		case typeKeepalive:
			s.send(message)
		}
	}
}

// send ignores errors: serve sees a broken stream when it receives.
func (s *session) send(message wire.Message) {
	s.sending.Lock()
	defer s.sending.Unlock()
	_ = s.stream.SendMsg(message)
}

// call is one invocation of the chaincode.
type call struct {
	session *session
	request wire.Message
	replies chan wire.Message
}

func (c *call) run() {
	var args []string
	for _, arg := range c.request.Bytes(fieldPayload).Repeated(1) {
		args = append(args, string(arg))
	}
	result, err := invoke(c, args)
	response := wire.Message{}.WithUint(1, 200).WithBytes(3, result)
	if err != nil {
		response = wire.Message{}.WithUint(1, 500).WithBytes(2, []byte(err.Error()))
	}
	c.session.calls.Delete(string(c.request.Bytes(fieldID)))
	c.send(typeCompleted, response)
}

func (c *call) send(kind uint64, payload wire.Message) {
	c.session.send(wire.Message{}.WithUint(fieldType, kind).WithBytes(fieldPayload, payload).
		WithBytes(fieldID, c.request.Bytes(fieldID)).WithBytes(fieldChannel, c.request.Bytes(fieldChannel)))
}

func (c *call) ask(kind uint64, payload wire.Message) ([]byte, error) {
	c.send(kind, payload)
	select {
	case reply := <-c.replies:
		if reply.Uint(fieldType) == typeError {
			return nil, errors.New(string(reply.Bytes(fieldPayload)))
		}
		return reply.Bytes(fieldPayload), nil
	case <-c.session.closed:
		return nil, errors.New("the peer closed the connection")
	}
}

// get reads a key and fails if the key is missing. The empty collection is the public state.
func (c *call) get(collection, key string) ([]byte, error) {
	value, err := c.ask(typeGetState, wire.Message{}.WithBytes(1, []byte(key)).WithBytes(2, []byte(collection)))
	if err == nil && len(value) == 0 {
		err = fmt.Errorf("no key %s", key)
	}
	return value, err
}

func (c *call) put(collection, key string, value []byte) error {
	_, err := c.ask(typePutState, wire.Message{}.WithBytes(1, []byte(key)).WithBytes(2, value).WithBytes(3, []byte(collection)))
	return err
}

// transient returns an entry of SignedProposal.proposal_bytes.payload.TransientMap.
func (c *call) transient(key string) []byte {
	for _, entry := range c.request.Bytes(fieldProposal).Bytes(1).Bytes(2).Repeated(2) {
		if string(entry.Bytes(1)) == key {
			return entry.Bytes(2)
		}
	}
	return nil
}
