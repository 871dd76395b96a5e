#!/usr/bin/env bash
# Subscribes with curl, publishes one message, and prints its event.
#   API_TOKEN=... pubsub.sh http://127.0.0.1:7480
set -euo pipefail
group=${1:-http://127.0.0.1:7480}/v1/groups/greetings
options=(--silent --show-error --fail --header "Authorization: Bearer ${API_TOKEN-}")

exec 3< <(exec curl "${options[@]}" --no-buffer "$group/events")
trap 'kill $!' EXIT
read -r _ <&3  # the first line arrives once the subscription is active

curl "${options[@]}" --header 'Canopy-Header-Language: en' \
    --data-binary 'hello from curl' "$group/messages"
grep --max-count=1 '^data:' <&3
