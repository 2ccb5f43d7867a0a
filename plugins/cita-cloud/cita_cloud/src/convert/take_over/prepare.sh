# shellcheck shell=sh
# Wraps `chain-init` of a node whose folder runner_k8s has created. Arguments: that folder, and the command of `chain-init`.
set -eu
folder=$1
shift
settings() { tr -d ' \t\r\n",' <"$1" | cksum; }
replace() { cp -f "$1" "$2.new" && mv -f "$2.new" "$2"; }
files() { grep -E "^($1)" /chain/manifest | cut -f 3,4; }
if [ -e "$folder/kms.db" ] && ! chmod u+w "$folder" "$folder/kms.db" 2>/dev/null; then
  echo "chain-init: user $(id -u) does not own ${folder#/chain/volumes/*/}; move the node back, and run in its pod: chown -R $(id -u) /data" >&2
  exit 1
fi
if [ ! -e "$folder/.chain-seed" ]; then
  # A missing program would make all files look equal.
  for program in cksum cut grep tr; do
    command -v "$program" >/dev/null && continue
    echo "chain-init: nothing was written, because the image lacks $program; use another --seed-image" >&2
    exit 1
  done
  files 'once|start' | while read -r new old; do
    case ${old##*/} in genesis.toml | init_sys_config.toml | node_address | key_id | cert.pem | kms.db)
      [ -e "$old" ] && [ "$(settings "$new")" != "$(settings "$old")" ] || continue
      echo "chain-init: nothing was written, because ${old#/chain/volumes/*/} on the volume differs from the converted file" >&2
      exit 1
      ;;
    esac
  done
  files start | while read -r new old; do
    [ -e "$old" ] || continue
    [ -e "$old.original" ] || replace "$old" "$old.original"
    replace "$new" "$old"
  done
fi
# Replaces the files that the original pod has created as root since the `chown`. Blocks and transactions are only read.
[ ! -d "$folder" ] || find "$folder" \( -name blocks -o -name txs -o -name tx_infos \) -prune -o -type f ! -user "$(id -u)" -print |
  while read -r old; do [ -w "$old" ] || [ ! -r "$old" ] || replace "$old" "$old"; done
exec "$@"
