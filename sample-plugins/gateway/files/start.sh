# shellcheck shell=sh
# Writes the API key into the two files that nginx.conf includes, and starts nginx.
set -eu

umask 077
key=$(cat /etc/gateway-key/api-key)
echo "api:{PLAIN}$key" >/tmp/users
echo "if (\$http_authorization = \"Bearer $key\") { set \$realm off; }" >/tmp/server.conf
# nginx exits if it is told to listen on IPv6 and the kernel has no IPv6.
if [ -e /proc/net/if_inet6 ]; then
	echo "listen [::]:8080 ipv6only=off;"
else
	echo "listen 8080;"
fi >>/tmp/server.conf
exec nginx -e stderr -c /etc/gateway/nginx.conf
