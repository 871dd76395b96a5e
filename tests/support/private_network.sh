#!/bin/sh
# Runs a test in a network namespace of its own, if this user may create one.
#
# A daemon keeps dialling the port of a peer that has ended. On a shared loopback interface, the
# kernel may since have assigned that port to a server of another test.
unshare --net ip link set lo up 2>/dev/null || exec "$@"
exec unshare --net sh -c 'ip link set lo up && exec "$@"' sh "$@"
