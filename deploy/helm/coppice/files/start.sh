# The command of a pod's main container. It runs the host's servers, after it has created or joined the cluster if the
# volume is empty.
set -eu
if [ -e "$COPPICE_DATA/machine.json" ]; then exec coppice run; fi
line=$(node "$(dirname "$0")/await-turn.mjs")
# "init" prints tokens, which must not reach the pod's log. publish.mjs puts new ones into Secrets.
if [ -z "$line" ]; then exec coppice init --listen "$POD_HOST" >/dev/null; fi
COPPICE_JOIN=$line exec coppice join --listen "$POD_HOST"
