#!/bin/sh
# Runs the cluster suite, inside a network namespace of its own where this user may create one.
# --short: one dead node and one dead primary.
# --upgrade FOLDER: only a rolling upgrade from the built checkout of the previous release in that folder.
# --full-stop FOLDER: only an upgrade with a full stop, from the built checkout of an older release.
# --outages [NAME...]: only the table of outages, or those of its events and set-ups.
# conformance: the suites of suites/, on clusters. After --short, a few of them.
# Other arguments go to vitest. With VITEST_COMMAND=list, it only lists the tests.
set -e
if [ "$1" = --upgrade ] || [ "$1" = --full-stop ]; then
  CLUSTER_RELEASE=$(cd "${2:?$1 needs the folder of a built checkout}" && pwd)
  export CLUSTER_RELEASE CLUSTER_UPGRADE="${1#--}"
  shift 2
fi
cd "$(dirname "$0")/.."
if [ "$1" = --short ]; then export CLUSTER_SHORT=1; shift; fi
if [ "$1" = --outages ]; then shift; export OUTAGES="$*"; set -- cluster/outages.test.ts; fi
# The namespace has no way to Maven's repository.
case "${VITEST_COMMAND-} $*" in list*) ;; *cluster/outages*) node external/cassandra-java/run.mjs --install ;; esac
folder=cluster
if [ "$1" = conformance ]; then folder=cluster/suites; shift; fi
set -- node_modules/.bin/vitest "${VITEST_COMMAND:-run}" --config "$folder/vitest.config.ts" "$@"

isolate='unshare --net'
[ "$(id -u)" = 0 ] || isolate="$isolate --map-current-user --keep-caps"
bridge='ip link set lo up && ip link add name regions up type bridge && ip address add 10.77.0.1/24 dev regions'
if $isolate sh -c "$bridge && ip link add name near type veth peer name far" 2>/dev/null; then
  export CLUSTER_NAMESPACES=1
  exec $isolate sh -c "$bridge"' && exec "$@"' sh "$@"
fi
echo 'Network namespaces are not allowed here: all regions share the loopback interface.'
exec "$@"
