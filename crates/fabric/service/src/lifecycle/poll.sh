# shellcheck shell=sh
# Repeats `check` until it succeeds or the time is over. The arguments are the seconds and the arguments of `check`.
end=$(($(date +%s) + $1))
shift
until check "$@" || [ "$(date +%s)" -ge "$end" ]; do sleep 1; done
