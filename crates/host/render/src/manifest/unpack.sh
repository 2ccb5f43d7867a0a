# shellcheck shell=sh
# shellcheck shell=sh
set -eu
umask 022
export LC_ALL=C
fail() {
  echo "chain-unpack: $*" >&2
  exit 1
}
need() {
  command -v "$1" >/dev/null || fail "this image has no $1; choose another image with --seed-image, such as busybox"
}
need gzip
need sha256sum
while [ $# -gt 0 ]; do
  mode=$1 parts=$2 target=$3
  shift 3
  [ ! -e "$target" ] || continue
  cat "$parts"/part-* | sha256sum -c "$parts/sha256" >/dev/null || fail "the parts in $parts do not match their checksum"
  rm -rf "$target.new"
  if [ "$mode" = folder ]; then
    need tar
    mkdir "$target.new"
    cat "$parts"/part-* | tar -xzof - -C "$target.new" || fail "cannot unpack $target"
  else
    cat "$parts"/part-* | gzip -dc >"$target.new" || fail "cannot unpack $target"
    chmod "$mode" "$target.new"
  fi
  sync -f "$target.new" 2>/dev/null || sync
  mv "$target.new" "$target"
done
