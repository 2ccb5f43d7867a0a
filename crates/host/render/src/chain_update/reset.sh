#!/bin/sh
# Empties the volumes of a pod once for each `reset`. It runs before seed.sh, which is followed by `each_volume mark_reset`.
#
# The file .chain-reset on a volume has the number of the reset to which the data belongs.
resets=${resets:?}

each_volume() (
	while IFS=$(printf '\t') read -r verb root _; do
		case $verb in
		chain) owner="chain $root" ;;
		volume) [ "$(cat "$root/.chain-reset" 2>/dev/null)" = "$resets" ] || "$1" || exit ;;
		esac
	done <"$steps"
)

# Only this chain's data is deleted. The marker of seed.sh stays, so an interrupted run continues.
empty_volume() {
	[ "$(head -n 1 "$root/.chain-seed" 2>/dev/null)" = "$owner" ] || return 0
	for entry in "$root"/* "$root"/.[!.]* "$root"/..?*; do
		case ${entry##*/} in
		.chain-seed | lost+found) ;;
		*) rm -rf "$entry" || return ;;
		esac
	done
}

mark_reset() {
	echo "$resets" >"$root/.chain-reset" && { sync "$root/.chain-reset" "$root" 2>/dev/null || sync; }
}

steps=$1
each_volume empty_volume || exit
