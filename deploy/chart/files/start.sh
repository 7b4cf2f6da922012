#!/bin/sh
# Starts a pod's node. The arguments are flags for "serve".
set -eu
node=${POD_NAME##*-}
if [ "$node" -ge "$REPLICAS" ]; then
  echo "The release has $REPLICAS nodes, so $POD_NAME does not start. Scale with helm upgrade, not with kubectl scale." >&2
  exit 1
fi

state=/etc/chronik/state
if grep -qsw "$node" $state/maintenance; then
  exec node $state/maintenance.mjs "$node" $state/maintenance
fi

# The volume keeps the zone, so that a node also restarts while the Kubernetes API is down.
if [ -n "${ZONE_LABEL:-}" ]; then
  saved=$CHRONIK_DATA_DIR.zone
  if POD_ZONE=$(NODE_EXTRA_CA_CERTS=/var/run/secrets/kubernetes.io/serviceaccount/ca.crt node $state/zone.mjs); then
    echo "$POD_ZONE" >"$saved" || echo "The zone was not saved in $saved." >&2
  else
    [ -s "$saved" ] || exit 1
    POD_ZONE=$(cat "$saved")
    echo "The node keeps its previous zone, $POD_ZONE." >&2
  fi
fi
if [ -n "${POD_ZONE:-}" ] && [ -z "${CHRONIK_BROKER_BROKER_RACK:-}" ]; then
  set -- "$@" "--set=broker.rack=$POD_ZONE"
fi

# A removed node can return only with an empty directory.
if grep -qs '"removed": *true' "$CHRONIK_DATA_DIR/cluster.json"; then
  aside=$(mktemp -d "$CHRONIK_DATA_DIR.removed.XXXXXX")
  mv "$CHRONIK_DATA_DIR" "$aside"
  echo "Node $node was removed, so its data was moved to $aside. If the node was down at its removal, that folder may" \
    "hold a last copy. Otherwise delete it." >&2
fi

# Once per volume, because setting a password closes the user's connections.
if [ -n "${CHRONIK_USER:-}" ] && [ ! -e "$CHRONIK_DATA_DIR.has-user" ]; then
  # The hook rejects this upgrade earlier, but "kubectl apply" does not wait for hooks.
  if [ -n "${LOGINS_BY_DEFAULT:-}" ] && [ -e "$CHRONIK_DATA_DIR/cluster.json" ]; then
    echo "Node $node has run without logins, and the chart's default would lock its clients out. To keep the cluster as" \
      "it is, set auth.enabled=false. To turn logins on, stop all pods, and install with auth.enabled=true." >&2
    exit 1
  fi
  chronik-effect user add "$CHRONIK_USER" --data-dir "$CHRONIK_DATA_DIR" --new-password-file "$CHRONIK_PASSWORD_FILE"
  sync -f "$CHRONIK_DATA_DIR"
  touch "$CHRONIK_DATA_DIR.has-user"
fi

# An IPv6 socket also accepts IPv4, but a host without IPv6 cannot open one.
case $POD_IPS in
  *:*) host=:: address='[::]' ;;
  *) host=0.0.0.0 address=0.0.0.0 ;;
esac
set -- "$@" "--admin-host=$host" "--listener=internal=$address:9092,${INTERNAL_LISTENER:?}"
if [ -n "${EXTERNAL_LISTENER:-}" ]; then
  set -- "$@" "--listener=external=$address:9094,$(echo "$EXTERNAL_LISTENER" | sed "s/{node}/$node/g"):$((EXTERNAL_FIRST_PORT + node))"
fi
# These variables are for the commands that "kubectl exec" runs.
unset CHRONIK_USER CHRONIK_PASSWORD_FILE CHRONIK_TLS_CA CHRONIK_CLIENT_CERT CHRONIK_SASL_MECHANISMS
exec chronik-effect serve --node-id="$node" "$@"
