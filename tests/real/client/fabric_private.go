package client

import "context"

// PutPrivate commits a value to a private data collection.
func (f *Fabric) PutPrivate(ctx context.Context, pod Pod, collection, key, value string) error {
	_, err := callSDK[string](ctx, f, pod, "submit", "putPrivate", collection, key, value)
	return err
}
