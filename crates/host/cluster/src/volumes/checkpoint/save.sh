# shellcheck shell=sh
# Writes the recorded bytes of the growing files, and then an archive of the other files. Fails if a linked file has changed.
changed() {
  echo "$1 changed after the checkpoint, although its plugin declares that it does not" >&2
  exit 1
}
check() {
  [ -e ready ] || { echo 'the checkpoint was deleted, probably because the volume is almost full' >&2; exit 1; }
  path=$(tr '\n' '\0' <./link | (cd data && xargs -0 -r stat -c '%s %Y %n') |
    awk '(getline now <"/dev/stdin") <= 0 || now != $0 { sub(/^[0-9]+ [0-9]+ /, ""); print; exit 1 }' links) || changed "$path"
  while read -r size _ _ _ _ recorded path; do
    length=$((size < 4096 ? size : 4096))
    # BusyBox's `tail -c` does not seek.
    sum=$(dd if="appended/$path" bs=1 skip=$((size - length)) count=$length 2>/dev/null | md5sum)
    [ "${sum%% *}" = "$recorded" ] || changed "$path"
  done <ready
}
# The check reports a missing folder.
cd "$1/.chain-checkpoint" 2>/dev/null || :
check
while read -r size _ _ _ _ _ path; do
  # BusyBox's `head -c` copies single bytes.
  { dd bs=65536 count=$((size / 65536)) 2>/dev/null && head -c $((size % 65536)); } <"appended/$path" || exit
done <ready
# GNU tar before 1.35 exits with 1 if the node deletes the other name of a link. It uses 2 for errors.
(save data) || { code=$? && [ $code = 1 ] && tar --version 2>/dev/null | grep -q 'GNU tar' || { check; exit $code; }; }
check
