# shellcheck shell=sh
# Migrates the database as soon as it accepts connections, and starts the Blockscout backend.
set -eu

export DATABASE_URL="postgresql://blockscout:$DB_PASSWORD@$DB_ADDRESS/blockscout"
until bin/blockscout eval 'Elixir.Explorer.ReleaseTasks.create_and_migrate()'; do
	sleep 5
done
exec bin/blockscout start
