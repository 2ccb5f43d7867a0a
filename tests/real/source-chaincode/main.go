// Command source-chaincode is an ordinary key-value chaincode, which the scenario chaincode-source deploys from this folder.
package main

import (
	"log"

	"github.com/hyperledger/fabric-chaincode-go/v2/shim"
	"github.com/hyperledger/fabric-protos-go-apiv2/peer"
)

// The scenario edits this line.
const version = "1.0"

type store struct{}

func (store) Init(shim.ChaincodeStubInterface) *peer.Response { return shim.Success(nil) }

func (store) Invoke(stub shim.ChaincodeStubInterface) *peer.Response {
	switch name, args := stub.GetFunctionAndParameters(); {
	case name == "version":
		return shim.Success([]byte(version))
	case name == "put" && len(args) == 2:
		if err := stub.PutState(args[0], []byte(args[1])); err != nil {
			return shim.Error(err.Error())
		}
		return shim.Success(nil)
	case name == "require":
		for _, key := range args {
			if value, err := stub.GetState(key); err != nil {
				return shim.Error(err.Error())
			} else if value == nil {
				return shim.Error("no key " + key)
			}
		}
		return shim.Success(nil)
	default:
		return shim.Error("unknown function or wrong number of arguments: " + name)
	}
}

func main() {
	if err := shim.Start(store{}); err != nil {
		log.Fatal(err)
	}
}
