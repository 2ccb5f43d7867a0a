# shellcheck shell=sh disable=SC2154
# Passes the segments to `work` in order, and writes its exit code to `end`. An empty segment ends the input.
# `work` starts with the first segment, so a job whose first session broke never touches the volume.
relay() {
  (
    cd "$spool" || exit
    n=0
    while : <bell; do
      while [ -e $n ]; do
        [ $n != 0 ] || echo
        [ -s $n ] && cat $n || exit
        rm -f $n ./$((n - 1))
        n=$((n + 1))
        echo $n 1<>count
      done
    done
  ) | { (read -r _ && work "$@") >"$spool/errors" 2>&1; echo $? >"$spool/end"; }
}
