package shim

import "os"

// Start serves the chaincode at the address that peers dial. It replaces the function of the same name that dials a peer.
func Start(cc Chaincode) error {
	server := &ChaincodeServer{
		CCID:     os.Getenv("CHAINCODE_ID"),
		Address:  os.Getenv("CHAINCODE_SERVER_ADDRESS"),
		CC:       cc,
		TLSProps: TLSProperties{Disabled: os.Getenv("CHAINCODE_TLS_KEY") == ""},
	}
	if !server.TLSProps.Disabled {
		var err error
		if server.TLSProps.Key, err = os.ReadFile(os.Getenv("CHAINCODE_TLS_KEY")); err != nil {
			return err
		}
		if server.TLSProps.Cert, err = os.ReadFile(os.Getenv("CHAINCODE_TLS_CERT")); err != nil {
			return err
		}
	}
	return server.Start()
}
