# shellcheck shell=sh
# Builds a chaincode in the working directory. Arguments: the source folder, the script of its language, and the file
# for the termination message.
#
# Kubernetes runs an init container again after a failure or a reboot. A finished build is kept, and a failed one starts
# again from the source, with the caches of the previous attempt.
set -eu
[ ! -e built ] || exit 0
export HOME="$PWD/home" TMPDIR="$PWD/home/tmp"
rm -rf app
mkdir -p app "$TMPDIR"
cp -R "$1/." app
chmod -R u+w app
{ (cd app && sh -eu "$2") 2>&1 && touch built; } | tee build.log
if [ -e built ]; then
	chmod -R u+w home
	rm -rf home
	exit 0
fi
# Kubernetes keeps 4096 bytes of the message, and the first errors are the useful ones.
grep -v '^go: downloading ' build.log | head -c 4000 >"$3"
exit 1
