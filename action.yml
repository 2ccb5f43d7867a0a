name: kubectl chain
description: Install kubectl chain, create a blockchain network on the job's cluster, and export its connection settings
branding: {icon: link, color: blue}

inputs:
  file:
    description: The chain file. Without `file` and `flags`, the action only installs the program.
  flags:
    description: Flags of `kubectl chain create`, such as `--stack evm`. Quotes work as in a shell, but nothing is expanded.
  name:
    description: The name of the chain. Required if the namespace has another chain.
  namespace:
    description: The namespace, if it is not that of the current context
  user:
    description: The identity whose credentials the action exports
  plugins:
    description: The arguments of `kubectl chain plugin install`, with one plugin on each line
  timeout:
    description: How long to wait for the chain
    default: 10m
  version:
    description: The release to install, such as v0.6.0. The default is the version of the action.
  releases-url:
    description: A mirror that has the files of each release below VERSION/

outputs:
  name:
    description: The name of the chain
    value: ${{ steps.chain.outputs.name }}

runs:
  using: composite
  steps:
    # Inputs reach the script only as variables, so no shell interprets them.
    - id: chain
      shell: bash
      run: python3 "$GITHUB_ACTION_PATH/packaging/action.py"
      env:
        INPUT_FILE: ${{ inputs.file }}
        INPUT_FLAGS: ${{ inputs.flags }}
        INPUT_NAME: ${{ inputs.name }}
        INPUT_NAMESPACE: ${{ inputs.namespace }}
        INPUT_USER: ${{ inputs.user }}
        INPUT_PLUGINS: ${{ inputs.plugins }}
        INPUT_TIMEOUT: ${{ inputs.timeout }}
        INPUT_VERSION: ${{ inputs.version }}
        INPUT_RELEASES_URL: ${{ inputs.releases-url || format('{0}/{1}/releases/download', github.server_url, github.action_repository || github.repository) }}
