/**
 * Says that a request's Basic credentials are a user's. A port without a key ignores any others, because they may be a
 * proxy's own.
 */
export const LOGIN_HEADER = "x-chronik-login"

/** Names a cluster id to `/health`. The response's `node` is then the node's id, or null if it does not serve that cluster. */
export const CLUSTER_HEADER = "x-chronik-cluster"
