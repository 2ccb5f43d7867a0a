// Command chaincode is a key-value chaincode for tests with real Fabric peers.
//
// It listens on CHAINCODE_SERVER_ADDRESS (chaincode as a service). If DIAL is set, it also connects to the peer at that
// address, as chaincode does in the development mode of Fabric 1.4.
package main

import (
	"cmp"
	"context"
	"fmt"
	"log"
	"net"
	"os"
	"os/signal"
	"syscall"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"

	"chain.dev/real/wire"
)

// version is set at link time, so that a test can tell which image answers.
var version = "1.0"

func invoke(call *call, args []string) ([]byte, error) {
	if len(args) == 0 {
		return nil, fmt.Errorf("no function name")
	}
	switch name, args := args[0], args[1:]; {
	case name == "init":
		return nil, nil
	case name == "version", name == "org.hyperledger.fabric:GetMetadata":
		return []byte(version), nil
	case name == "where":
		return []byte(os.Getenv("WHERE")), nil
	case name == "put" && len(args) == 2:
		return []byte(args[1]), call.put("", args[0], []byte(args[1]))
	case name == "putPrivate" && len(args) == 2:
		return nil, call.put(args[0], args[1], call.transient("value"))
	case name == "get" && len(args) == 1:
		return call.get("", args[0])
	case name == "getPrivate" && len(args) == 2:
		return call.get(args[0], args[1])
	case name == "require":
		for _, key := range args {
			if _, err := call.get("", key); err != nil {
				return nil, err
			}
		}
		return nil, nil
	default:
		return nil, fmt.Errorf("no function %s with %d arguments", name, len(args))
	}
}

func main() {
	id := cmp.Or(os.Getenv("CHAINCODE_ID"), os.Getenv("CORE_CHAINCODE_ID_NAME"))
	listener, err := net.Listen("tcp", os.Getenv("CHAINCODE_SERVER_ADDRESS"))
	if err != nil {
		log.Fatal(err)
	}
	transport := insecure.NewCredentials()
	if key := os.Getenv("CHAINCODE_TLS_KEY"); key != "" {
		if transport, err = credentials.NewServerTLSFromFile(os.Getenv("CHAINCODE_TLS_CERT"), key); err != nil {
			log.Fatal(err)
		}
	}
	server := grpc.NewServer(
		grpc.Creds(transport),
		grpc.ForceServerCodec(wire.Codec{}),
		// Peers ping once a minute. By default gRPC closes a connection that pings so often.
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 30 * time.Second, PermitWithoutStream: true}),
		grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error { return serve(id, stream) }),
	)
	go func() { log.Fatal(server.Serve(listener)) }()
	if address := os.Getenv("DIAL"); address != "" {
		go func() {
			for ; ; time.Sleep(100 * time.Millisecond) {
				log.Print(dial(id, address))
			}
		}()
	}
	log.Printf("version %s serves %s", version, id)
	stopped, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer stop()
	<-stopped.Done()
}

func dial(id, address string) error {
	connection, err := grpc.NewClient("passthrough:///"+address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return err
	}
	defer connection.Close()
	both := &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}
	stream, err := connection.NewStream(context.Background(), both, "/protos.ChaincodeSupport/Register", grpc.ForceCodec(wire.Codec{}))
	if err != nil {
		return err
	}
	return serve(id, stream)
}
