package client

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"sync"

	"github.com/emmansun/gmsm/sm2"
	"github.com/emmansun/gmsm/sm3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"chain.dev/real/wire"
)

const citaPort = 50004

// cita is the client for CITA-Cloud 6.7 with SM2 keys.
type cita struct {
	cluster     *Cluster
	key         *sm2.PrivateKey
	mutex       sync.Mutex
	connections map[string]*grpc.ClientConn // by node
}

func openCita(cluster *Cluster) (*cita, error) {
	key, err := sm2.GenerateKey(rand.Reader)
	return &cita{cluster: cluster, key: key, connections: map[string]*grpc.ClientConn{}}, err
}

func (c *cita) connect(ctx context.Context, pod Pod) (*grpc.ClientConn, error) {
	address, err := c.cluster.address(ctx, pod, citaPort)
	if err != nil {
		return nil, err
	}
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if known := c.connections[pod.Node]; known != nil {
		if known.Target() == address {
			return known, nil
		}
		known.Close()
	}
	connection, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	c.connections[pod.Node] = connection
	return connection, err
}

// invoke calls a method of the controller's RPCService.
func (c *cita) invoke(ctx context.Context, pod Pod, method string, request wire.Message) (reply wire.Message, err error) {
	connection, err := c.connect(ctx, pod)
	if err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	err = connection.Invoke(ctx, "/controller.RPCService/"+method, request, &reply, grpc.ForceCodec(wire.Codec{}))
	return reply, err
}

func (*cita) Kinds() []string { return []string{"node"} }

func (c *cita) Submit(ctx context.Context, pod Pod, label string) (string, error) {
	return c.submit(ctx, pod, label, nil)
}

// citaChaincode is the client for executor_chaincode.
type citaChaincode struct{ *cita }

// Submit calls the chaincode's function `put`.
func (c citaChaincode) Submit(ctx context.Context, pod Pod, label string) (string, error) {
	input := wire.Message{}.WithBytes(1, []byte("put")).WithBytes(1, []byte(label)).WithBytes(1, []byte("value-"+label))
	message := wire.Message{}.WithUint(1, 5).WithBytes(3, input).WithBytes(4, []byte(label)) // type TRANSACTION, input, ID
	invocation := wire.Message{}.WithBytes(1, []byte(FabricChaincode)).WithBytes(2, message)
	return c.submit(ctx, pod, label, wire.Message{}.WithBytes(1, invocation))
}

func (c *cita) submit(ctx context.Context, pod Pod, label string, data []byte) (string, error) {
	config, err := c.invoke(ctx, pod, "GetSystemConfig", nil)
	if err != nil {
		return "", err
	}
	height, err := c.invoke(ctx, pod, "GetBlockNumber", nil)
	if err != nil {
		return "", err
	}
	account := sm3.Sum(publicKey(c.key))
	transaction := wire.Message{}.
		WithUint(1, config.Uint(1)).    // version
		WithBytes(2, account[:20]).     // recipient
		WithBytes(3, []byte(label)).    // nonce
		WithUint(4, 100_000).           // quota
		WithUint(5, height.Uint(1)+80). // valid until this block
		WithBytes(6, data).             // input for the executor
		WithBytes(7, make([]byte, 32)). // value
		WithBytes(8, config.Bytes(2))   // chain ID
	hash := sm3.Sum(transaction)
	signed, err := signCita(c.key, transaction)
	if err != nil {
		return "", err
	}
	if _, err := c.invoke(ctx, pod, "SendRawTransaction", wire.Message{}.WithBytes(1, signed)); err != nil {
		// A node rejects a retry if it already has the same bytes from the first attempt.
		if _, unknown := c.invoke(ctx, pod, "GetTransaction", wire.Message{}.WithBytes(1, hash[:])); unknown != nil {
			return "", err
		}
	}
	return hex.EncodeToString(hash[:]), awaitCommit(ctx, func() (bool, error) {
		// The controller also returns an error for a transaction that is still in its pool.
		_, err := c.invoke(ctx, pod, "GetTransactionBlockNumber", wire.Message{}.WithBytes(1, hash[:]))
		if code := status.Code(err); code == codes.Unavailable || code == codes.Canceled {
			return false, err
		}
		return err == nil, nil
	})
}

func publicKey(key *sm2.PrivateKey) []byte {
	return slices.Concat(key.X.FillBytes(make([]byte, 32)), key.Y.FillBytes(make([]byte, 32)))
}

func signCita(key *sm2.PrivateKey, transaction wire.Message) (wire.Message, error) {
	hash, account := sm3.Sum(transaction), sm3.Sum(publicKey(key))
	digest, err := sm2.CalculateSM2Hash(&key.PublicKey, hash[:], nil)
	if err != nil {
		return nil, err
	}
	r, s, err := sm2.Sign(rand.Reader, &key.PrivateKey, digest)
	if err != nil {
		return nil, err
	}
	signature := slices.Concat(r.FillBytes(make([]byte, 32)), s.FillBytes(make([]byte, 32)), publicKey(key))
	witness := wire.Message{}.WithBytes(1, signature).WithBytes(2, account[12:])
	return wire.Message{}.WithBytes(1, transaction).WithBytes(2, hash[:]).WithBytes(3, witness), nil
}

// SetCitaBlockInterval submits a transaction that only the super admin may sign. The key is in hex.
func SetCitaBlockInterval(ctx context.Context, cluster *Cluster, pod Pod, hexKey string, seconds byte) error {
	scalar, err := hex.DecodeString(strings.TrimPrefix(strings.TrimSpace(hexKey), "0x"))
	if err != nil {
		return err
	}
	key := new(sm2.PrivateKey)
	key.Curve, key.D = sm2.P256(), new(big.Int).SetBytes(scalar)
	key.X, key.Y = key.ScalarBaseMult(scalar)
	c := &cita{cluster: cluster, connections: map[string]*grpc.ClientConn{}}
	config, err := c.invoke(ctx, pod, "GetSystemConfig", nil)
	if err != nil {
		return err
	}
	defer c.connections[pod.Node].Close()
	signed, err := signCita(key, wire.Message{}.
		WithUint(1, config.Uint(1)).            // version
		WithBytes(2, config.Bytes(10)).         // previous change
		WithBytes(3, []byte{0, 0, 0, seconds}). // value
		WithUint(4, 1003))                      // setting
	if err == nil {
		_, err = c.invoke(ctx, pod, "SendRawTransaction", wire.Message{}.WithBytes(2, signed))
	}
	return err
}

func (c *cita) Blocks(ctx context.Context, pod Pod) ([]Block, error) {
	height, err := c.invoke(ctx, pod, "GetBlockNumber", nil)
	if err != nil {
		return nil, err
	}
	blocks := make([]Block, height.Uint(1)+1)
	for number := range blocks {
		block, err := c.invoke(ctx, pod, "GetBlockByNumber", wire.Message{}.WithUint(1, uint64(number)))
		if err != nil {
			return nil, fmt.Errorf("block %d: %w", number, err)
		}
		hash := sm3.Sum(block.Bytes(2))
		blocks[number].Hash = hex.EncodeToString(hash[:])
		for _, id := range block.Bytes(3).Repeated(1) {
			blocks[number].Transactions = append(blocks[number].Transactions, hex.EncodeToString(id))
		}
	}
	return blocks, nil
}

func (c *cita) Voters(ctx context.Context, pod Pod) (int, error) {
	config, err := c.invoke(ctx, pod, "GetSystemConfig", nil)
	return len(config.Repeated(5)), err
}
