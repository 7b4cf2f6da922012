/**
 * The fields that this node sends only for the nodes of release 0.2.0, during a rolling upgrade and after a return to
 * that release. Without them, such a node would open no tunnel to this node, would not leave the problems of its disk
 * to this controller, and would turn off ACL changes, share groups, archives and more. No code here decides by them.
 */
export const FOR_ROLLING_UPGRADE = {
  acceptsTunnels: true,
  heartbeatAnswer: { knowsDisks: true },
  registration: { commandLevel: 6 }
} as const
