// The modules whose CustomResourceDefinitions the cluster tests install. Nothing is compiled, so do not run `go mod tidy`.
module kubectl-chain.test/crds

go 1.27.0

require (
	github.com/openshift/api v0.0.0-20260716173118-05da40ea9855
	sigs.k8s.io/gateway-api v1.5.0
)
