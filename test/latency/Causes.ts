/** How the commands name each cause. */

export interface Roles {
  /** Node ids. */
  readonly leader: number
  readonly follower: number
}

export const causesOf = ({ leader, follower }: Roles) =>
  ({
    "leader stalls": new RegExp(`Event loop stall on node ${leader}`),
    "leader's disk": /Waiting for fsync:|WAL queue, behind a slow fsync/,
    "follower's disk": new RegExp(`(Waiting for fsync|WAL queue) on node ${follower}`),
    "follower or its network": new RegExp(`Waiting for node ${follower}`),
    neighbor: /neighbor/,
    "producer's quota": /producer_byte_rate/,
    "consumer's quota": /consumer_byte_rate/,
    "producer's linger": /waited for the producer/,
    transaction: /nightly-import/,
    backlog: /backlog/,
    "canary's rebalances": /canary/,
    "no member": /no member/
  }) satisfies Record<string, RegExp>

export type Cause = keyof ReturnType<typeof causesOf>
