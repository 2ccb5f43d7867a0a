# shellcheck shell=sh disable=SC2154
# Sends one segment for each line of input. A line also confirms the segment that was sent $window segments earlier.
for file in [0-9]*; do [ ! -e "$file" ] || [ "$file" -ge "$n" ] || rm -f "$file"; done
while read -r _; do
  until read -r count <count && [ "$count" -gt "$n" ]; do
    if [ -s end ] && read -r count <count && [ "$count" -le "$n" ]; then
      read -r code <end
      # An exec stream can lose its last bytes when the command exits or closes its output.
      [ "$code" != 0 ] || cat >/dev/null
      cat errors >&2
      exit "$code"
    fi
    ring
  done
  if [ "$skip" = 0 ]; then cat "$n"; else tail -c +$((skip + 1)) "$n"; fi || exit
  rm -f ./$((n - window))
  n=$((n + 1)) skip=0
done
