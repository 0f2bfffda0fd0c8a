# Runs a command in a network namespace with three more around it, one for each region, and a veth pair
# between any two of the four. Begin it with `unshare --user --map-root-user --net sh`: that takes no rights,
# no wire leads to the machine's own network, and all is gone with the last process.
#
# Everybody believes to be on 127.0.0.1, as the server's processes do. So the port tells where a packet goes:
# namespace N hands out the ports N0000 to N9999, and the others send those over their device toN.
set -eu
PATH=$PATH:/usr/sbin:/sbin

devices=$(ip -oneline link show up)
[ -z "$devices" ] || { echo 'this network is in use' >&2; exit 1; }

# A namespace lives for as long as a descriptor of it is open: N + 4, above those that Node.js is given.
path() { echo "/proc/$$/fd/$(($1 + 4))"; }
inside() { place=$1; shift; nsenter --net="$(path "$place")" "$@"; }

exec 5</proc/self/ns/net
for n in 2 3 4; do
  holder=$(unshare --net sh -c 'echo $$; exec sleep 60 >&- 2>&-' &)
  eval "exec $((n + 4))</proc/$holder/ns/net"
  kill "$holder"
done

for n in 1 2 3 4; do
  inside $n sh -eu -c "
    cd /proc/sys/net/ipv4
    echo ${n}0000 ${n}9999 >ip_local_port_range
    for devices in conf/all conf/default; do
      echo 1 >\$devices/route_localnet
      echo 1 >\$devices/accept_local
      echo 0 >\$devices/rp_filter
    done
    ip link set lo up
    # Behind the rules for ports, or nothing would leave.
    ip rule add priority 100 table local
    ip rule del priority 0"
done

# All devices have one address, so that none has to ask for the other's.
for n in 1 2 3 4; do
  for m in $(seq $((n + 1)) 4); do
    inside $n ip link add to$m address 02:00:00:00:00:01 type veth \
      peer name to$n address 02:00:00:00:00:01 netns "$(path $m)"
  done
  for m in 1 2 3 4; do
    [ $m = $n ] || echo "
      link set to$m arp off up
      route add 127.0.0.1 dev to$m src 127.0.0.1 table $m
      rule add priority $m iif lo dport ${m}0000-${m}9999 table $m"
  done | inside $n ip -batch -
done

export CHAOS_NAMESPACES="$(path 2) $(path 3) $(path 4)"
exec "$@"
