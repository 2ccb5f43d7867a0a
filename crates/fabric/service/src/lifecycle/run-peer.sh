# shellcheck shell=sh
# Succeeds when a channel has spent 30 seconds waiting for private data, and little of that time in commits. Prints the names and
# heights of such channels. Fails once the peer has been up to date for two minutes.
# A shorter wait would be too early, because another party's peers may redial only every 25 seconds, which is Fabric's default.
# The state has one line for each waiting channel: name, height, seconds spent in commits, and number of readings.
await_stall() {
  state='' calm=0
  while [ $calm -lt 60 ] && sleep 2; do
    state=$({ echo "$state"; metrics 127.0.0.1 9443; } | awk -F'"(} )?' '
      /^"/ { was_busy[$2] = $4; readings[$2] = $5 }
      /^ledger_blockchain_height/ { height[$2] = $3; joined = 1 }
      /^gossip_payload_buffer_size/ && $3 > 1 { behind = 1 }
      /^gossip_privdata_list_missing_duration_count/ { begun[$2] = $3 + 0 }
      /^gossip_privdata_commit_block_duration_count/ { committed[$2] = $3 + 0 }
      /^gossip_privdata_commit_block_duration_sum/ { busy[$2] = $3 + 0 }
      END {
        for (name in begun) if (begun[name] > committed[name]) {
          if (busy[name] - was_busy[name] > 0.5) readings[name] = 0
          printf "\"%s\"%.0f\"%.2f\"%d\n", name, height[name], busy[name], readings[name] + 1
        }
        exit !joined || behind
      }') && calm=$((calm + 1))
    echo "$state" | awk -F'"' '$5 >= 15 { stalled = 1 } $5 > 1 { all = all $2 " " $3 "\n" } END { if (!stalled) exit 1; printf "%s", all }' && return
  done
  false
}
# Returns when each stalled channel has advanced, and no blocks were queued in three readings in a row.
await_catch_up() {
  calm=0
  while [ $calm -lt 3 ] && sleep 1; do
    calm=$((calm + 1))
    metrics 127.0.0.1 9443 | awk -F'"(} )?' '
      NR == FNR { split($0, words, " "); stalled[words[1]] = words[2] + 0; next }
      /^ledger_blockchain_height/ { height[$2] = $3 + 0 }
      /^gossip_payload_buffer_size/ && $3 > 1 { behind = 1 }
      END { for (name in stalled) if (height[name] <= stalled[name]) behind = 1; exit behind }' "$stalled" - || calm=0
  done
}
# Argument: the file that records where the peer skipped private data, next to the folder ledgersData.
run_peer() {
  stalled=${TMPDIR:-/tmp}/stalled
  # A new or repaired peer must still request the private data of each block. Fabric's reconciler retries a failure only after an hour.
  [ -n "$(ls "${1%/*}/ledgersData/chains/chains" 2>/dev/null)" ] && threshold=0s || threshold=3s
  trap 'kill $peer; wait $peer; exit' TERM
  while :; do
    rm -f "$stalled"
    peer node start & peer=$!
    # After SIGTERM, the peer would finish its wait first.
    await_stall >"$stalled" && kill -KILL $peer &
    wait $peer
    status=$?
    [ -s "$stalled" ] || exit $status
    echo 'No peer provides the private data of the next block. Catching up without waiting for private data.'
    cat "$stalled" >>"$1"
    # The other port keeps clients away. Reconciliation would give up on data whose holders are restarting too.
    CORE_PEER_GOSSIP_PVTDATA_PULLRETRYTHRESHOLD=$threshold CORE_PEER_GOSSIP_PVTDATA_RECONCILIATIONENABLED=false CORE_PEER_LISTENADDRESS=127.0.0.1:7059 peer node start & peer=$!
    await_catch_up && kill $peer &
    wait $peer || exit
  done
}
