# shellcheck shell=sh disable=SC2154
# Runs `relay` until SIGTERM, or until no session has used the job for $idle seconds. Then releases the waiting sessions.
trap 'trap "" TERM; kill 0; command exec 3<>"$spool/bell"; rm -rf "$spool"; exit' TERM
{ relay "$@"; while : <"$spool/bell"; do :; done; } &
while :; do
  sleep "$idle" & wait $!
  rm "$spool/used" || kill $$
done
