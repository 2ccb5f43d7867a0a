#!/bin/sh
# Kills Besu when its heap is exhausted. Java throws OutOfMemoryError only after minutes of garbage collection, in which the node takes no
# part in the consensus.
#
# usage: sh heap.sh PID <GC_LOG
set -fu

# A full collection is futile if it leaves the heap this full, and takes longer than the program ran before it.
full_percent=80
max_futile=3

max_mib=0 futile=0 previous=0
while read -r line; do
	last=${line##* }
	case $line in
	*'Heap Max Capacity: '*M) max_mib=${last%M} ;;
	*'Heap Max Capacity: '*G) max_mib=$((${last%G} * 1024)) ;;
	# [52310ms] GC(71) Pause Full (Allocation Failure) 742M->701M(742M) 1530.412ms
	*'Pause Full '*'M->'*ms)
		now=${line%%ms*} left=${line##*->}
		now=${now#?} left=${left%%M*} pause=${last%%[.,]*}
		elapsed=$((now - previous)) previous=$now
		if [ "$max_mib" -eq 0 ] || [ $((left * 100)) -lt $((max_mib * full_percent)) ] || [ $((pause * 2)) -lt "$elapsed" ]; then
			futile=0
			continue
		fi
		futile=$((futile + 1))
		sh "${0%/*}/peers.sh" report_exhaustion </dev/null
		[ "$futile" -ge "$max_futile" ] || continue
		echo "heap.sh: Besu has run out of heap ($left of $max_mib MiB in use), and restarts; query fewer logs at once, or raise the memory limit" >&2
		kill -KILL "$1"
		exit
		;;
	esac
done
