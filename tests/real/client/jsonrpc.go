package client

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
)

// httpClient keeps its connections, because each new connection through a port-forward is expensive.
// A burst needs one connection for each sender.
var httpClient = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 256}}

type request struct {
	Version string `json:"jsonrpc"`
	ID      int    `json:"id"`
	Method  string `json:"method"`
	Params  []any  `json:"params"`
}

type response[T any] struct {
	ID     int
	Result T
	Error  *rpcError
}

type rpcError struct {
	Message string
	// NoLeader is set by gateway/client.mjs if the ordering service did not accept a transaction.
	NoLeader bool
	// PolicyFailure is set by gateway/client.mjs for the validation code ENDORSEMENT_POLICY_FAILURE.
	PolicyFailure bool
}

func (e *rpcError) Error() string { return e.Message }

func post(ctx context.Context, address string, body, result any) error {
	encoded, err := json.Marshal(body)
	if err != nil {
		return err
	}
	message, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+address, bytes.NewReader(encoded))
	if err != nil {
		return err
	}
	message.Header.Set("Content-Type", "application/json")
	// Every call may be repeated. This lets net/http replace an idle connection that the server has closed.
	message.Header["Idempotency-Key"] = nil
	reply, err := httpClient.Do(message)
	if err != nil {
		return err
	}
	defer reply.Body.Close()
	text, err := io.ReadAll(reply.Body)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(text, result); err != nil {
		return fmt.Errorf("%s: %.200s: %w", reply.Status, text, err)
	}
	return nil
}

// call makes one JSON-RPC call.
func call[T any](ctx context.Context, address, method string, params ...any) (T, error) {
	var reply response[T]
	err := post(ctx, address, request{"2.0", 1, method, append([]any{}, params...)}, &reply)
	if err == nil && reply.Error != nil {
		err = fmt.Errorf("%s: %w", method, reply.Error)
	}
	return reply.Result, err
}
