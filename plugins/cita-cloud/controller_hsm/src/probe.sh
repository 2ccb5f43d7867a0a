# shellcheck shell=bash
# The probes of the controller.
#
#   probe.sh alive   it answers when it is asked for its status. One that has locked itself up does not, and calls itself healthy.
#   probe.sh ready   it is healthy, knows where the chain stands, and is level with the others.

fail() {
	echo "$1" >&2
	exit 1
}

# Reads $1 bytes of the answer into $got. It uses builtins only: the controller is process 1 and never reaps orphans, such as the
# one that `timeout` of BusyBox leaves. A NUL byte ends the read and leaves $char empty, which printf converts to 0.
receive() {
	local LC_ALL=C char byte
	got=()
	while ((${#got[@]} < $1)); do
		IFS= read -r -d '' -n 1 -t "$patience" -u 3 char || fail 'the controller does not answer'
		printf -v byte %d "'$char"
		got+=($((byte & 255)))
	done
}

# Reads a number of protobuf at $at of $bytes into $number.
read_number() {
	local byte=128 shift=0
	number=0
	while ((byte >= 128)); do
		((byte = bytes[at++], number |= (byte & 127) << shift, shift += 7))
	done
}

# Reads the beginning of a field into $field and $number. The field ends at $next.
read_field() {
	read_number
	local tag=$number
	read_number
	((field = tag >> 3, next = at + ((tag & 7) == 2 ? number : 0)))
}

# Reads a PeerStatus that ends at $1. Without an address, nothing was heard of that node yet.
read_node() {
	height=0 heard=0
	while ((at < $1)); do
		read_field
		((field == 1 && (height = number), field == 2 && (heard = 1), at = next))
	done
}

if [ "$1" = alive ]; then
	# It answers between two batches of blocks that it fetches.
	patience=$PATIENCE
else
	patience=3
	grpc-health-probe "-addr=localhost:$PORT" -connect-timeout=4s -rpc-timeout=4s || exit 1
fi

exec 3<>"/dev/tcp/127.0.0.1/$PORT" || exit 1
# In one piece: bash writes line by line, and the controller takes the first line alone for a bad request of HTTP/1.
# shellcheck disable=SC2059 # The request is a format: that is how bash writes any byte.
printf "$GET_NODE_STATUS" | dd obs=4096 >&3 2>/dev/null

# Frames of HTTP/2 begin with nine bytes: length, kind, flags. Kind 0 has data; it and kind 1 end the answer by flag 1. More than
# 64 KiB do not come unasked, and so many peers are enough to go by.
bytes=() ended=0
while ((!ended && ${#bytes[@]} < 48000)); do
	receive 9
	((length = got[0] << 16 | got[1] << 8 | got[2], kind = got[3], ended = kind < 2 && got[4] & 1))
	receive "$length"
	if ((kind == 0)); then bytes+=("${got[@]}"); fi
done
[ "$1" != alive ] || exit 0

# A NodeStatus, behind five bytes of gRPC.
own='' began=0 others=()
for ((at = 5; at < ${#bytes[@]}; at = end)); do
	read_field
	end=$next
	case $field in
	3)
		read_node "$end"
		own=$height
		;;
	5)
		read_node "$end"
		if ((heard)); then others+=("$height"); fi
		;;
	7) began=$number ;;
	esac
done

[ -n "$own" ] || fail 'the controller does not tell its height'
if $WAITS && ((own <= began && ${#others[@]} == 0)); then
	fail 'the node has neither heard of another one nor got a block since it started'
fi
# The next blocks may come to others first, and a single node may lie.
ahead=0
for height in "${others[@]}"; do
	((ahead += height > own + 2))
done
((ahead * 2 <= ${#others[@]})) || fail "the node is at block $own, and most others are ahead"
