#!/bin/sh
# Serves one HTTP CONNECT request on stdin. Leads an address of the original chain to the same Service of the copy.
#
# ROUTES has one line for each external address of the original: ADDRESS SERVICE.NAMESPACE:PORT
read -r _ target _
while read -r header && [ ${#header} -gt 1 ]; do :; done
while read -r address service; do
	[ "$address" != "$target" ] || target=$service
done <<EOF
$ROUTES
EOF
host=${target%:*}
case $host in
*.*)
	namespace=${host#*.}
	namespace=${namespace%.svc}
	namespace=${namespace%%.svc.*}
	case $namespace in
	"$ORIGINAL") host=${host%%.*}.$OWN ;;
	*.*) exit 1 ;;
	*) host=${host%%.*}.$PREFIX$namespace ;;
	esac
	;;
esac
printf 'HTTP/1.1 200 OK\r\n\r\n'
exec nc "$host" "${target##*:}"
