package real

import "path/filepath"

// The chain gets the key of the orderers' intermediate CA, but not the key of org1's. The root has a P-384 key.
const createAuthorities = `ca() {
  name=$1 curve=$2; shift 2
  openssl req -x509 -newkey ec -pkeyopt "ec_paramgen_curve:$curve" -noenc -keyout "$name.key" -out "$name.pem" -subj "/CN=$name" \
    -days 400 -addext basicConstraints=critical,CA:TRUE -addext keyUsage=keyCertSign,cRLSign "$@"
}
ca root P-384
ca orderer P-256 -CA root.pem -CAkey root.key
ca org1 P-256 -CA root.pem -CAkey root.key
mkdir -p pki/ordererOrganizations/orderer/ca pki/peerOrganizations/org1/ca
cp root.pem orderer.pem orderer.key pki/ordererOrganizations/orderer/ca
cp root.pem org1.pem pki/peerOrganizations/org1/ca`

const signRequests = `for csr in *.csr; do
  openssl x509 -req -in "$csr" -CA org1.pem -CAkey org1.key -copy_extensions copy -days 365
done > signed.pem
rm ./*.csr`

// externalCA runs a network under CAs that OpenSSL made, as docs/guides/fabric-ca.md describes.
type externalCA struct {
	folder     string
	peers      int
	hasChannel bool
}

func fabricWithExternalCA() network {
	e := &externalCA{peers: 2}
	n := fabric("2.5", "2.5.16")
	n.name, n.others, n.prepare, n.spec = "fabric-external-ca", []string{"peer0.org1", "peer1.org1", "peer2.org1"}, e.start, e.spec
	n.scenarios = []scenario{{name: "external-ca", steps: e.growAndRenew}}
	return n
}

func (e *externalCA) spec(s settings) object {
	spec := fabricSpec("2.5", "2.5.16", s)
	spec["orgs"], spec["peers"] = 1, e.peers
	spec["services"].(object)["msp"] = object{"options": object{"import": filepath.Join(e.folder, "pki")}}
	if !e.hasChannel {
		delete(spec, "channels")
		delete(spec, "chaincodes")
	}
	return spec
}

// sign writes the CSRs, signs them and imports the certificates.
func (e *externalCA) sign(r *run, args ...string) {
	request := r.cluster.Command(interrupted, binary, append([]string{"run", "cert-request", "--chain", chainName}, args...)...)
	request.Dir = e.folder
	r.succeed(execute(request))
	r.shell(e.folder, signRequests)
	r.must("run", "cert-import", "--file", filepath.Join(e.folder, "signed.pem"), "--chain", chainName)
}

func (e *externalCA) start(r *run) {
	e.folder = r.t.TempDir()
	r.shell(e.folder, createAuthorities)
	r.must("create", "-f", r.file(r.settings), "--wait=false")
	e.sign(r)
	r.apply(func(*settings) { e.hasChannel = true })
}

func (e *externalCA) growAndRenew(r *run) {
	e.peers++
	r.must("apply", "-f", r.file(r.settings), "--wait=false")
	e.sign(r)
	r.verify()
	expiry := r.fabric().Expiry
	r.expectReplaced(false, func() {
		e.sign(r, "all=true")
		r.must("run", "cert-renew", "--chain", chainName)
	})
	r.check(r.fabric().LoadIdentity(interrupted))
	if !r.fabric().Expiry.After(expiry) {
		r.errorf("the user's certificate still expires at %s", expiry)
	}
}
