# shellcheck shell=bash
# Looks after the raft of a node, in bash beside the service until that ends.
#
# A follower does nothing before its first raft message, and that may not reach it: the leader sends on the session of the
# network on which it heard this node last. Any message wakes it; then it counts time, and asks for votes when it hears of
# no leader. While it sleeps it also ignores its configuration, though it says that it took it, and the controller gives
# that only once: blocks would come every 6 seconds as soon as this node leads. So it is given the interval again.

# Sends a request to a port of this pod, and prints what comes back within two seconds.
call() {
	{
		# shellcheck disable=SC2059 # The request is a format: that is how bash writes any byte.
		printf "$2" >&3
		timeout 2 cat <&3
	} 2>/dev/null 3<>"/dev/tcp/127.0.0.1/$1"
}

# The block interval that the controller goes by: a number of protobuf, as bytes in hex, each after a blank.
interval() {
	call "$CONTROLLER_PORT" "$GET_SYSTEM_CONFIG" | od -An -v -tx1 | tr -d '\n' |
		sed -nE 's/.* 12 20( ..){32} 1a 1[45]( ..){20,21} 20(( [89a-f].)*( [0-7].)).*/\3/p'
}

# Gives it to the raft, without a list of validators: that would add voters.
reconfigure() {
	size=$((${#1} / 3))
	printf -v frame '\\x00\\x00\\x%02x\\x00\\x01\\x00\\x00\\x00\\x01\\x00\\x00\\x00\\x00\\x%02x\\x08%s' \
		$((size + 6)) $((size + 1)) "${1// /\\x}"
	call "$CONSENSUS_PORT" "$RECONFIGURE$frame" >/dev/null
}

# If Syncthing delivers a block just before Raft commits it, the controller counts the block without executing it. Without
# that state root, it can neither propose nor accept the next block until it restarts. Raft must restart too: a leader
# would commit a proposal for the old height before the controller has read its blocks, and skip the block again.
controller_log=${LOG%/*}/controller-service.log
skipped='finalized block has synced'

log_size() {
	{ wc -c <"$1"; } 2>/dev/null || echo 0
}

# Succeeds if the controller has skipped a block since the last call, and has not restarted after that.
has_skipped_block() {
	local start=$checked
	checked=$(log_size "$controller_log")
	((checked >= start)) || start=0
	tail -c "+$((start + 1))" "$controller_log" 2>/dev/null |
		grep -aE "$skipped|grpc port of this service" | tail -n 1 | grep -q "$skipped"
}

# A node that is behind deletes the file of a proposal, and can never accept that proposal later. If the leader repeats a
# proposal, a new modification time makes Syncthing deliver the file again. An entry has a height and then the file's name.
resend_proposal() {
	local entry
	entry=$(tail -c 1048576 "$LOG" | grep -aoE 'propose, hash: [0-9a-f]{80}' | tail -n 2 | uniq -d)
	[ -z "$entry" ] || touch -c "proposals/${entry: -64}"
}

# Raft sends to the network session on which it last heard a peer, even after an outage has closed that session. A node that
# hears no leader requests votes. If this node has done so since the last call, it broadcasts a message to each voter that it
# asked. The voter's Raft rejects the message, but records its session. This is harmless while a link or a peer is down.
# A new node knows no voters and never requests votes, so it answers such a message with one to the founder, whose ID is 1.
announce_to_voters() {
	local start=$announced id receiver
	announced=$(log_size "$LOG")
	((announced >= start)) || start=0
	for id in $(tail -c "+$((start + 1))" "$LOG" | tail -c 1048576 |
		sed 's/.*StepLocalMsg.*/broadcasting vote request, to: [1]/' | grep -a 'broadcasting vote request' |
		grep -aoE 'to: \[[0-9, ]+' | grep -oE '[0-9]+' | sort -u); do
		# A protobuf varint, padded to five bytes.
		printf -v receiver '\\x%02x' $((id & 127 | 128)) $((id >> 7 & 127 | 128)) $((id >> 14 & 127 | 128)) \
			$((id >> 21 & 127 | 128)) $((id >> 28))
		call "$NETWORK_PORT" "$ANNOUNCE$receiver" >/dev/null
	done
}

checked=$(log_size "$controller_log")
announced=$(log_size "$LOG")
while sleep "$PAUSE"; do
	resend_proposal
	announce_to_voters
	if has_skipped_block; then
		echo 'wake.sh: the controller has skipped a block; restarting Raft and the controller' >&2
		kill -USR1 "$PPID"
		exit
	elif tail -n 1 "$LOG" | grep -Eq "$SLEEPS"; then
		echo 'wake.sh: the raft has heard of nobody: wakes it' >&2
		call "$CONSENSUS_PORT" "$WAKE" >/dev/null
	elif now=$(interval) && [ -n "$now" ]; then
		reconfigure "$now"
	fi
done
