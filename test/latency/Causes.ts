/** How the commands name each cause. */

export interface Roles {
  /** Node ids. */
  readonly leader: number
  readonly follower: number
}

/** A record's way also lists its short waits. One of a second or more counts as a cause. */
const waitedFor = (what: string): RegExp => new RegExp(`[Ww]aited (at least )?[\\d.]+ s (so far )?for (${what})`)

export const causesOf = ({ leader, follower }: Roles) =>
  ({
    "leader stalls": new RegExp(`Event loop stall on node ${leader}`),
    "leader's disk": /Waiting for fsync:|WAL queue, behind a slow fsync/,
    "follower's disk": new RegExp(`(Waiting for fsync|WAL queue) on node ${follower}`),
    "follower or its network": new RegExp(`Waiting for node ${follower}`),
    neighbor: /Meanwhile, .* for client neighbor/,
    "producer's quota": /producer_byte_rate/,
    "consumer's quota": /consumer_byte_rate|throttled the consumer/,
    "producer's linger": waitedFor("the producer or its network"),
    transaction: waitedFor('the transaction "nightly-import"'),
    backlog: waitedFor("a backlog|the consumer to handle and commit it, after"),
    "canary's rebalances": /because canary/,
    "no member": waitedFor("a consumer: the group had no member")
  }) satisfies Record<string, RegExp>

export type Cause = keyof ReturnType<typeof causesOf>
