# shellcheck shell=sh
# Arguments: the node's metrics port, its folder of channels, and optionally the host and metrics port of another peer.
# The other peer is read first, so that a node that keeps up with a busy channel passes.
check() {
  { [ -z "$3" ] || metrics "$3" "$4"; echo; echo own; metrics 127.0.0.1 "$1" && echo up; ls "$2" 2>/dev/null | sed 's/^/joined"/'; } | awk -F'"(} )?' '
    BEGIN { own = 0 }
    /^own$/ { own = 1 }
    /^up$/ { up = 1 }
    /^ledger_blockchain_height/ { height[own, $2] = $3 + 0 }
    /^gossip_membership_total_peers_known/ { known[own, $2] = $3 + 0 }
    /^joined"/ {
      if (!((1, $2) in height)) behind = 1
      if ((0, $2) in height && (height[1, $2] < height[0, $2] || !known[1, $2] || known[1, $2] < known[0, $2])) behind = 1
    }
    END { exit !up || behind }'
}
