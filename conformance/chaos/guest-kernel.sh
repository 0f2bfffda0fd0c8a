# Runs a command on a Linux that has netem, for machines whose own has none: User-mode Linux, which is an
# ordinary process and sees this machine's files. From the root, once `.ci/full long-chaos` has installed all:
#
#   sh conformance/chaos/guest-kernel.sh npm run chaos --prefix conformance
#
# The guest has one processor and no network but its own. What the command prints comes as it is printed.
set -eu
PATH=$PATH:/usr/sbin:/sbin

for program in linux.uml insmod; do
  command -v $program >/dev/null ||
    { echo "$program is missing: on Debian, apt-get install user-mode-linux kmod" >&2; exit 1; }
done

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
quoted() { for word; do printf "'%s' " "$(printf %s "$word" | sed "s/'/'\\\\''/g")"; done; }

cat >"$work/init" <<INIT
#!/bin/sh
export PATH=$(quoted "$PATH") HOME=$(quoted "$HOME") TMPDIR=/dev/shm
${CHAOS_SECONDS:+export CHAOS_SECONDS=$(quoted "$CHAOS_SECONDS")}
mount -t proc proc /proc
(
  set -e
  mkdir -p /dev/shm
  mount -t tmpfs tmpfs /dev/shm
  for module in drivers/net/veth net/sched/sch_netem; do
    insmod "/usr/lib/uml/modules/\$(uname -r)/kernel/\$module.ko"
  done
  ip link set lo up
  cd $(quoted "$PWD")
  $(quoted "$@")
) >>"$work/output" 2>&1
echo \$? >"$work/status"
sync
echo o >/proc/sysrq-trigger
sleep 60
INIT
chmod +x "$work/init"
: >"$work/output"

# In a session of its own: at its end it signals its whole process group.
TMPDIR=/dev/shm setsid --wait linux.uml mem=4G uml_dir="$work" root=/dev/root rootfstype=hostfs rw \
  init="$work/init" con=null con0=null,fd:1 </dev/null >"$work/console" 2>&1 &
guest=$!
trap 'kill $guest' INT TERM
tail --follow --pid=$guest "$work/output"
[ -s "$work/status" ] || { tail "$work/console" >&2; exit 1; }
exit "$(cat "$work/status")"
