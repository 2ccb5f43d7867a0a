# shellcheck shell=sh disable=SC2034
# Starts a detached job, or finds it again. The job's folder holds its segments, and the FIFO `bell`. Opening that FIFO blocks
# until the other side opens it too, so neither side polls.
# Arguments: the job's ID, its script (empty for a running job), the next segment, the bytes to skip in it, and the job's arguments.
spool=/dev/shm
[ -w $spool ] || spool=${TMPDIR:-/tmp}
spool=$spool/$1 job=$2 n=$3 skip=$4
shift 4
lost() {
  echo 'the process was killed' >&2
  exit 137
}
ring() {
  [ -p bell ] || lost
  : >used
  : >bell
}
if [ -n "$job" ]; then
  mkdir -m 700 "$spool" && mkfifo "$spool/bell" && echo 0 >"$spool/count" || exit
  spool=$spool $(command -v setsid) sh -c "$job" sh "$@" </dev/null >/dev/null 2>&1 &
  echo $! >"$spool/pid"
fi
{ cd "$spool" && read -r pid <pid && kill -0 "$pid"; } 2>/dev/null || { rm -rf "$spool"; lost; }
