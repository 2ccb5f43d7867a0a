package main

import (
	"context"
	"encoding/json"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/version"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/clientcmd"
)

// api is a client for the few kinds that the runner uses. client-go's clientset would work too, but it
// includes every Kubernetes kind, and takes longer to compile than the rest of this program.
type api struct{ core, storage, coordination *rest.RESTClient }

// client returns a client for one of the identities. Callers limit each request with a context.
func (d folder) client(who string) (*api, error) {
	config, err := clientcmd.BuildConfigFromFlags("", d.pki(who+".kubeconfig"))
	if err != nil {
		return nil, err
	}
	config.QPS, config.Burst = 500, 1000
	// Protobuf needs far less CPU time than JSON, in the client and in the server.
	config.ContentType = runtime.ContentTypeProtobuf

	scheme := runtime.NewScheme()
	for _, add := range []func(*runtime.Scheme) error{corev1.AddToScheme, storagev1.AddToScheme, coordinationv1.AddToScheme} {
		if err := add(scheme); err != nil {
			return nil, err
		}
	}
	config.NegotiatedSerializer = serializer.NewCodecFactory(scheme).WithoutConversion()
	group := func(path string, version schema.GroupVersion) (*rest.RESTClient, error) {
		own := rest.CopyConfig(config)
		own.APIPath, own.GroupVersion = path, &version
		return rest.RESTClientFor(own)
	}
	core, err := group("/api", corev1.SchemeGroupVersion)
	if err != nil {
		return nil, err
	}
	storage, err := group("/apis", storagev1.SchemeGroupVersion)
	if err != nil {
		return nil, err
	}
	coordination, err := group("/apis", coordinationv1.SchemeGroupVersion)
	return &api{core, storage, coordination}, err
}

// ready returns nil if the API server reports that it is ready.
func (a *api) ready(ctx context.Context) error {
	return a.core.Get().AbsPath("/readyz").Do(ctx).Error()
}

// version returns the version of the API server, such as v1.36.3.
func (a *api) version(ctx context.Context) (string, error) {
	answer, err := a.core.Get().AbsPath("/version").Do(ctx).Raw()
	if err != nil {
		return "", err
	}
	var info version.Info
	err = json.Unmarshal(answer, &info)
	return info.GitVersion, err
}

func (a *api) nodes() objects           { return objects{a.core, "nodes", ""} }
func (a *api) pods(in string) objects   { return objects{a.core, "pods", in} }
func (a *api) volumes() objects         { return objects{a.core, "persistentvolumes", ""} }
func (a *api) claims(in string) objects { return objects{a.core, "persistentvolumeclaims", in} }
func (a *api) classes() objects         { return objects{a.storage, "storageclasses", ""} }
func (a *api) leases(in string) objects { return objects{a.coordination, "leases", in} }

// objects accesses the objects of one kind, in one namespace if the kind is namespaced.
type objects struct {
	client    *rest.RESTClient
	resource  string
	namespace string
}

func (o objects) on(request *rest.Request) *rest.Request {
	return request.NamespaceIfScoped(o.namespace, o.namespace != "").Resource(o.resource)
}

func (o objects) list(ctx context.Context, into runtime.Object) error {
	return o.on(o.client.Get()).Do(ctx).Into(into)
}

func (o objects) exists(ctx context.Context, name string) error {
	return o.on(o.client.Get()).Name(name).Do(ctx).Error()
}

func (o objects) create(ctx context.Context, object runtime.Object) error {
	return o.on(o.client.Post()).Body(object).Do(ctx).Error()
}

// update replaces an object, or a subresource such as "status".
func (o objects) update(ctx context.Context, name string, object runtime.Object, part ...string) error {
	return o.on(o.client.Put()).Name(name).SubResource(part...).Body(object).Do(ctx).Error()
}

func (o objects) patchStatus(ctx context.Context, name string, patch []byte) error {
	return o.on(o.client.Patch(types.StrategicMergePatchType)).Name(name).SubResource("status").Body(patch).Do(ctx).Error()
}

// apply applies an object, as `kubectl apply --server-side` does.
func (o objects) apply(ctx context.Context, name string, object []byte) error {
	return o.on(o.client.Patch(types.ApplyYAMLPatchType)).Name(name).
		Param("fieldManager", nodesName).Param("force", "true").Body(object).Do(ctx).Error()
}

func (o objects) remove(ctx context.Context, name string, options *metav1.DeleteOptions) error {
	return o.on(o.client.Delete()).Name(name).Body(options).Do(ctx).Error()
}

// follow returns an informer that caches all objects of a kind. The caller must run it.
func (o objects) follow(kind runtime.Object) cache.SharedIndexInformer {
	all := cache.NewListWatchFromClient(o.client, o.resource, metav1.NamespaceAll, fields.Everything())
	return cache.NewSharedIndexInformer(all, kind, 0, cache.Indexers{cache.NamespaceIndex: cache.MetaNamespaceIndexFunc})
}
