/**
 * The session timeout of `clientSettings`: long enough that a busy host does not evict a healthy member, and short
 * enough to wait for within a test. By this unusual number, a strict broker tells it from an application's own timeout.
 */
export const SHORT_SESSION_MS = 2_997
