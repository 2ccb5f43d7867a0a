# Template of the krew manifest. `packaging/manifest` fills it in from the release archives and removes these comments.
#
#   {{NAME}}                       plugin name, e.g. chain or blockchain
#   {{VERSION}}                    version with a leading v, e.g. v0.1.0
#   {{HOMEPAGE}}                   project URL
#   {{URL}}, {{SHA256}}            URL and checksum of the archive for {{OS}}, {{ARCH}}
#
# The entry below `platforms` is repeated for each archive. It has no `files`, so krew installs the whole archive.
# For Windows, `bin` gets the suffix `.exe`.
apiVersion: krew.googlecontainertools.github.com/v1alpha2
kind: Plugin
metadata:
  name: "{{NAME}}"
spec:
  version: "{{VERSION}}"
  homepage: "{{HOMEPAGE}}"
  shortDescription: Create and operate blockchain networks
  description: |
    Creates and operates Hyperledger Fabric, Besu, GoQuorum and CITA-Cloud
    networks. It generates the keys, configuration and manifests for each node,
    and applies them to your cluster or writes them to a directory.

      kubectl {{NAME}} create --stack evm --wait
      kubectl {{NAME}} status

    You can add other blockchains with WebAssembly plugins. Plugins run in a
    sandbox, without direct access to your files, network or credentials.
  caveats: |
    To enable shell completion, run:

      kubectl {{NAME}} completion install

    This command writes the file kubectl_complete-{{NAME}}, which krew does not
    manage. Delete that file before you uninstall the plugin.
  platforms:
    - selector:
        matchLabels:
          os: "{{OS}}"
          arch: "{{ARCH}}"
      uri: "{{URL}}"
      sha256: "{{SHA256}}"
      bin: kubectl-chain
