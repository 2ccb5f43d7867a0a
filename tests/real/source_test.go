package real

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// sourceFolder is the chaincode's folder, both in this package and next to chain.yaml.
const sourceFolder = "source-chaincode"

// writeSource copies the chaincode into a folder, and edits it as the settings describe.
func (r *run) writeSource(parent string, s settings) {
	folder := filepath.Join(parent, sourceFolder)
	r.check(os.CopyFS(folder, os.DirFS(sourceFolder)))
	path := filepath.Join(folder, "main.go")
	code, err := os.ReadFile(path)
	r.check(err)
	version := fmt.Appendf(nil, "version = %q", s.chaincodeVersion())
	if s.compileError {
		version = []byte("version = undeclaredName")
	}
	r.check(os.WriteFile(path, bytes.Replace(code, []byte(`version = "1.0"`), version, 1), 0o644))
	// With vendored modules, the pods need no module proxy.
	r.succeed(execute(exec.CommandContext(interrupted, "go", "-C", folder, "mod", "vendor")))
}

// redeploySource edits the chaincode twice. The first edit does not compile, and must leave the old version running.
func redeploySource(r *run) {
	r.expectChaincode(func() {
		broken := r.settings
		broken.compileError = true
		o := r.try("apply", "-f", r.file(broken), "--wait", timeoutFlag())
		if !o.refused() || !strings.Contains(o.output, "undefined: undeclaredName") {
			r.errorf("expected the compiler's error: %s", o)
		}
	})
	r.expectChaincode(func() { r.apply(func(s *settings) { s.secondChaincode = true }) })
}
