# The command of a pod's main container. It runs the host's servers, after it has created, joined, restored or recovered
# the cluster if that is necessary.
set -eu
# Bind all addresses, because "kubectl port-forward" connects to the pod's loopback interface.
case ${POD_IP:-} in *:*) everywhere=:: ;; *) everywhere=0.0.0.0 ;; esac
export COPPICE_BIND="${COPPICE_BIND:-$everywhere}"
# A restore that was interrupted at its last step has not set up the host. The second pattern is the fence that 0.4.0 stored.
if grep -qsx -e 'kind: restore' -e 'a restore was interrupted\..*' "$COPPICE_DATA/r1/FENCED"; then rm -f "$COPPICE_DATA/machine.json"; fi
if [ -e "$COPPICE_DATA/machine.json" ] && [ "${RECOVER_POD:-}" != "$POD_NAME" ]; then exec coppice run; fi
step=$(node "$(dirname "$0")/await-turn.mjs" 3>&1 1>&2)
# This file shows publish.mjs that the volume holds the restored or recovered cluster.
mark="$(dirname "$COPPICE_DATA")/${REQUEST:-}"
# A restore that failed has left its mark, which must not outlast the values that asked for it.
if [ ! -e "$COPPICE_DATA/machine.json" ]; then rm -f "$(dirname "$COPPICE_DATA")"/restore-*; fi
case $step in
run) exec coppice run ;;
# "init" prints tokens, which must not reach the pod's log. publish.mjs puts new ones into Secrets.
init) exec coppice init --listen "$POD_HOST" ${CLUSTER_SIZE:+--size "$CLUSTER_SIZE"} >/dev/null ;;
restore)
  touch "$mark"
  exec coppice init --listen "$POD_HOST" --restore "$RESTORE_FROM" ${RESTORE_CLUSTER:+--cluster "$RESTORE_CLUSTER"} \
    ${RESTORE_IDENTITY:+--identity "$RESTORE_IDENTITY"} ${RESTORE_ALLOW_NEW_URL:+--yes} >/dev/null
  ;;
recover)
  coppice recover --yes --no-start ${RECOVER_ALLOW_DATA_LOSS:+--allow-data-loss}
  touch "$mark"
  exec coppice run
  ;;
*) COPPICE_JOIN=$step exec coppice join --listen "$POD_HOST" ;;
esac
