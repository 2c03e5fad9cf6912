#!/bin/bash
# Stands in for systemctl, journalctl and systemd-notify. It runs a service's command with its user,
# variables, umask, state directory and temporary directory, but with no sandbox and no restarts.
# Timers are enabled, but never fire.
#
# `systemctl manage` is the parent of all services, so that they end with the test.
set -eu
state=/run/units

value() { sed -n "s/^$1=//p" "/etc/systemd/system/$unit.service"; }

run() {
  local user file status=0
  user=$(value User)
  file=$(value EnvironmentFile)
  if [ -n "$(value StateDirectory)" ]; then
    install -d -o "$user" -g "$user" -m "$(value StateDirectoryMode)" "/var/lib/$(value StateDirectory)"
  fi
  install -o "$user" -m 644 /dev/null "$state/$unit.notified"
  set -a
  HOME=/home/$user
  if [ "$(value PrivateTmp)" = yes ]; then
    TMPDIR=/run/tmp-$unit
    install -d -o "$user" -m 700 "$TMPDIR"
  fi
  if [ "${file:0:1}" != - ] || [ -f "${file#-}" ]; then . "${file#-}"; fi
  if [ "$(value Type) $(value NotifyAccess)" = 'notify all' ]; then NOTIFY_SOCKET=$state/$unit.notified; fi
  set +a
  umask "$(value UMask)"
  cd /
  sudo -u "$user" --no-new-privs $(value ExecStart) >> "$state/$unit.$1.log" 2>&1 &
  echo $! > "$state/$unit.new" && mv "$state/$unit.new" "$state/$unit.pid"
  wait $! || status=$?
  echo $status > "$state/$unit.new" && mv "$state/$unit.new" "$state/$unit.status"
}

await() { until [ -f "$state/$unit.$1" ]; do sleep 0.05; done; }
is_active() { [ -f "$state/$unit.pid" ] && [ ! -f "$state/$unit.status" ]; }

start() {
  ! is_active || return 0
  rm -f "$state/$unit".{pid,status,notified}
  date +%s%N > "$state/$unit.invocation"
  echo "$unit $(cat "$state/$unit.invocation")" > $state/requests
  await pid
  while [ "$(value Type)" = notify ] && ! grep -qsx READY=1 "$state/$unit.notified"; do
    is_active || { echo "Job for $unit.service failed." >&2; return 1; }
    sleep 0.05
  done
  [ "$(value Type)" = oneshot ] || return 0
  await status
  return "$(cat "$state/$unit.status")"
}

stop() {
  is_active || return 0
  kill "$(cat "$state/$unit.pid")" || true
  await status
}

unit=$(basename -s .service -- "${*: -1}")
case "$(basename "$0") $*" in
  'systemctl manage')
    mkdir $state && mkfifo $state/requests && echo managing
    while read -r unit invocation; do run "$invocation" & done <> $state/requests ;;
  'systemctl enable --now '*.timer) /bin/systemctl --root=/ enable "$3" ;;
  'systemctl enable --now '*) /bin/systemctl --root=/ enable "$3" && start ;;
  'systemctl disable --now '*) stop && /bin/systemctl --root=/ disable "$3" ;;
  'systemd-notify '*) printf '%s\n' "$@" >> "$NOTIFY_SOCKET" ;;
  'systemctl daemon-reload') ;;
  'systemctl show -p MainPID --value '*) if is_active; then cat "$state/$unit.pid"; else echo 0; fi ;;
  'systemctl link '*) /bin/systemctl --root=/ link "$2" ;;
  'systemctl start '?* | 'systemctl stop '?*) for unit in "${@:2}"; do "$1"; done ;;
  'systemctl restart '?*) for unit in "${@:2}"; do stop && start; done ;;
  'systemctl show -p InvocationID --value '*) cat "$state/$unit.invocation" ;;
  'journalctl -o cat -u '*) cat "$state/$unit".*.log ;;
  'journalctl -o cat _SYSTEMD_INVOCATION_ID='*) cat $state/*."${3#*=}".log ;;
  *) echo "no stand-in for $0 $*" >&2; exit 1 ;;
esac
