# What .ci/run and .ci/full share.

step() {
  printf '\n== %s (after %d s)\n' "$*" "$SECONDS"
  "$@"
}

install_packages() {
  dpkg --status "$@" >/dev/null 2>&1 && return
  local as_root=()
  [ "$(id -u)" = 0 ] || as_root=(sudo)
  "${as_root[@]}" apt-get update -qq &&
    "${as_root[@]}" env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "$@"
}

install_patroni() {
  local as_root=()
  [ "$(id -u)" = 0 ] || as_root=(sudo)
  [ -x /opt/patroni/bin/pip ] || "${as_root[@]}" /usr/bin/python3 -m venv /opt/patroni
  "${as_root[@]}" /opt/patroni/bin/pip install --quiet --disable-pip-version-check 'patroni[etcd3,psycopg2-binary]==4.1.6'
}

BROWSER_PACKAGES=(chromium fonts-dejavu-core)
# Debian's Patroni is too old for a cluster. It runs those of earlier releases, and the test of a lost log.
CLUSTER_PACKAGES=(etcd-server postgresql python3-venv patroni python3-etcd iproute2)
