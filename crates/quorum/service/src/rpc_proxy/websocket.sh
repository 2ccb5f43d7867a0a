#!/bin/sh
# Runs one nginx for the WebSocket connections of each API key, and ends it when the key is revoked. A single nginx cannot close
# only some of its connections.
#
# usage: sh websocket.sh DIGESTS_FILE FOLDER
set -u

rm -rf "$2"
mkdir -p "$2" && cd "$2" || exit
while :; do
	digests=$(cat "$1")
	for digest in $digests; do
		[ -s "$digest/nginx.pid" ] && kill -0 "$(cat "$digest/nginx.pid")" && continue
		rm -rf "$digest"
		(mkdir "$digest" && cd "$digest" && nginx -e stderr -p "$PWD" -c "${0%/*}/websocket.conf")
	done
	for digest in *; do
		case $digests in *"$digest"*) continue ;; esac
		# nginx removes its own files, and the next round removes the folder.
		[ -s "$digest/nginx.pid" ] && kill "$(cat "$digest/nginx.pid")" && continue
		rm -rf "$digest"
	done
	sleep 2
done
