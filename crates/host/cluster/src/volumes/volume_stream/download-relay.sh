# shellcheck shell=sh disable=SC2154
# Cuts the output of `work` into segments, one for each ring. Writes the exit code to `end` after the last segment.
relay() {
  { (work "$@") 2>>"$spool/errors"; echo $? >"$spool/code"; } | (
    cd "$spool" || exit
    n=0
    while dd of=$n bs=65536 count=$((segment / 65536)) iflag=fullblock 2>log; do
      [ -s $n ] || exec mv code end
      n=$((n + 1))
      echo $n 1<>count
      : <bell
    done
    rm -f $n
    cat log >>errors
    echo 1 >end
  )
}
