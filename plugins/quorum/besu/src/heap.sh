#!/bin/sh
# Kills Besu when its heap is exhausted. Java throws OutOfMemoryError only after minutes of garbage collection, in which the node takes no
# part in the consensus.
#
# usage: sh heap.sh PID <GC_LOG
set -fu

# A full collection is futile if it leaves the heap this full, and takes longer than the program ran before it.
full_percent=80
max_futile=3

# The other nodes are warned earlier, before the client's retry reaches them: when a quarter of the heap fills this fast, to over a half.
growth_ms=20000

max_mib=0 futile=0 last_full=0 left=0 base=0 base_time=-$growth_ms
while read -r line; do
	last=${line##* }
	case $line in
	*'Heap Max Capacity: '*M) max_mib=${last%M} ;;
	*'Heap Max Capacity: '*G) max_mib=$((${last%G} * 1024)) ;;
	esac
	# [52310ms] GC(71) Pause Full (Allocation Failure) 742M->701M(742M) 1530.412ms
	case $max_mib$line in [1-9]*' Pause '*'M->'*ms) ;; *) continue ;; esac
	now=${line%%ms*} pause=${last%%[.,]*}
	now=${now#?}
	[ $((now - base_time)) -lt "$growth_ms" ] || base=$left base_time=$now
	left=${line##*->}
	left=${left%%M*}
	case $line in *' Pause Full '*)
		futile=$((left * 100 >= max_mib * full_percent && pause * 2 >= now - last_full ? futile + 1 : 0)) last_full=$now
		;;
	esac
	is_futile=$((futile > 0 && last_full == now))
	[ "$is_futile" -eq 1 ] || [ $((left * 2 >= max_mib && (left - base) * 4 >= max_mib)) -eq 1 ] || continue
	sh "${0%/*}/peers.sh" report_exhaustion </dev/null
	[ "$futile" -ge "$max_futile" ] || continue
	echo "heap.sh: Besu has run out of heap ($left of $max_mib MiB in use), and restarts; query fewer logs at once, or raise the memory limit" >&2
	kill -KILL "$1"
	exit
done
