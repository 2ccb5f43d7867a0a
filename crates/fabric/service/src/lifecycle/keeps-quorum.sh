# shellcheck shell=sh
# Argument: the orderer's metrics port. Fails if a Raft channel misses a consenter and has exactly a quorum.
check() {
  metrics 127.0.0.1 "$1" | awk -F'"(} )?' '
    /^consensus_etcdraft_active_nodes/ { active[$2] = $3 + 0 }
    /^consensus_etcdraft_cluster_size/ { size[$2] = $3 + 0 }
    END { for (name in size) if (active[name] < size[name] && active[name] == int(size[name] / 2) + 1) exit 1 }'
}
