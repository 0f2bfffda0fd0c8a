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

BROWSER_PACKAGES=(chromium fonts-dejavu-core)
CLUSTER_PACKAGES=(etcd-server postgresql patroni python3-etcd iproute2)
