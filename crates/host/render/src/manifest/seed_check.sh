#!/bin/sh
# Runs before seed.sh on a PVC that the user has created. It refuses a folder of another chain or tool before the first write.
check_folders() (
	tab=$(printf '\t')
	root=
	foreign=
	unmarked=
	while IFS=$tab read -r verb a b c; do
		case $verb in
		pod) [ "${POD_NAME-}" = "$a" ] || exit 0 ;;
		chain) chain=$a ;;
		subject) subject=$a ;;
		scratch) root= ;;
		volume)
			root=
			if [ ! -e "$a/.chain-seed" ]; then
				root=$a
				unmarked=$unmarked$a$tab
			elif IFS= read -r owner <"$a/.chain-seed" && [ "$owner" != "chain $chain" ]; then
				echo "chain-init: the folder ${a#/chain/volumes/*/} on the shared PVC belongs to another chain (${owner#chain });" \
					"if that chain was purged, delete the folder; otherwise use another chain name or PVC" >&2
				exit 1
			fi
			;;
		once | start)
			[ -n "$root" ] && [ -e "$c" ] || continue
			if ! new=$(cksum <"$b"); then
				echo "chain-init: nothing was written, because cksum cannot compare the files on the shared PVC;" \
					"use a --seed-image that has cksum" >&2
				exit 1
			fi
			[ "$new" = "$(cksum <"$c")" ] || foreign="$foreign ${c#/chain/volumes/*/}"
			;;
		esac
	done <"$1"
	if [ -n "$foreign" ]; then
		echo "chain-init: nothing was written, because the shared PVC has different files from another tool;" \
			"use another chain name or PVC; the files are:$foreign" >&2
		exit 1
	fi
	# Marks the folders now, so that the files of an interrupted start never look foreign. seed.sh reports a failure to write.
	set -f
	IFS=$tab
	for root in $unmarked; do
		mkdir -p "$root" && printf 'chain %s\nsubject %s\n' "$chain" "$subject" >"$root/.chain-seed.new" &&
			{ sync "$root/.chain-seed.new" || sync; } && mv -f "$root/.chain-seed.new" "$root/.chain-seed"
	done 2>/dev/null
	exit 0
)
umask 022
[ ! -r "${1-}" ] || check_folders "$1" || exit 1

