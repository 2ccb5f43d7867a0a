# shellcheck shell=sh
# Receives segments: a line with the number and the length, the bytes, and an empty line. Prints the number of stored segments at
# the start and after each segment, and `end CODE ERRORS` when the job has ended.
# It then consumes its input, because the container runtime would otherwise stop forwarding the output.
report() {
  set -f
  # shellcheck disable=SC2046
  printf '%s ' end "$1" $(head -c 4096 "$2")
  echo
  cat >/dev/null
  exit
}
hand_over() {
  ring
  [ ! -s end ] || report "$(cat end)" errors
}
rm -f new.*
hand_over
hand_over
cat count
while read -r n length; do
  if [ "$length" = 0 ]; then
    : >"$n"
    while :; do hand_over; done
  fi
  dd of=new.$$ bs="$length" count=1 iflag=fullblock 2>log || report 1 log
  read -r _ && mv new.$$ "$n" || exit
  hand_over
  echo $((n + 1))
done
