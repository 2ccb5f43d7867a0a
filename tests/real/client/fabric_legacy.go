package client

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
)

// legacyFabric is the client for Fabric 1.4, which has no gateway. Its transactions call a system chaincode and write no
// state, because any other chaincode needs Docker.
type legacyFabric struct{ *Fabric }

func (f legacyFabric) Submit(ctx context.Context, pod Pod, _ string) (string, error) {
	endorsed, err := callSDK[struct{ ID, Payload string }](ctx, f.Fabric, pod, "endorseSystemCall")
	if err != nil {
		return "", err
	}
	orderers := slices.DeleteFunc(f.cluster.Pods("orderer"), func(orderer Pod) bool { return !orderer.Ready })
	if len(orderers) == 0 {
		return "", errors.New("no orderer is ready")
	}
	orderer := orderers[rand.IntN(len(orderers))]
	if status, err := callSDK[int](ctx, f.Fabric, orderer, "broadcast", endorsed.Payload); status != 200 {
		return "", errors.Join(fmt.Errorf("broadcast to %s: status %d", orderer.Node, status), err)
	}
	return endorsed.ID, awaitCommit(ctx, func() (bool, error) {
		// The peer returns an error until it has the transaction.
		code, err := callSDK[int](ctx, f.Fabric, pod, "validationCode", endorsed.ID)
		if code != 0 {
			return false, fmt.Errorf("transaction is invalid: code %d", code)
		}
		return err == nil, nil
	})
}
