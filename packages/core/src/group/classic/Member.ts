/**
 * A member of a classic group: its identity, its protocols and its waiting requests.
 *
 * The group owns its members. The `metadata` and `assignment` bytes are copies that belong to the member.
 */
import { NO_TICKET, type Ticket } from "../../coordinator/Decision.ts"
import { NO_BYTES } from "../model/Commands.ts"
import type { JoinProtocol } from "../model/ConsumerRecord.ts"

export interface Member {
  readonly memberId: string
  readonly groupInstanceId: string | null
  readonly clientId: string
  readonly clientHost: string
  rebalanceTimeoutMs: number
  sessionTimeoutMs: number
  /** In the member's order of preference. The names are distinct. */
  protocols: ReadonlyArray<JoinProtocol>
  /** The member's assignment from the last generation that had one. It is valid while the group is stable. */
  assignment: Uint8Array
  /** The ticket (request id) of the JoinGroup request that is waiting for the rebalance to complete, or `NO_TICKET`. */
  joinTicket: Ticket
  /** The ticket of the SyncGroup request that is waiting for the leader's assignment, or `NO_TICKET`. */
  syncTicket: Ticket
  /**
   * Whether the member has yet to complete its first join. Until then, it may not know its id and cannot send
   * heartbeats.
   */
  isNew: boolean
}

export type MemberIdentity = Omit<Member, "assignment" | "joinTicket" | "syncTicket" | "isNew">

export const makeMember = (identity: MemberIdentity): Member => ({
  ...identity,
  assignment: NO_BYTES,
  joinTicket: NO_TICKET,
  syncTicket: NO_TICKET,
  isNew: false
})

export const copyProtocols = (protocols: ReadonlyArray<JoinProtocol>): ReadonlyArray<JoinProtocol> => {
  const names = new Set<string>()
  const own: Array<JoinProtocol> = []
  for (const { name, metadata } of protocols) {
    if (names.has(name)) continue
    names.add(name)
    own.push({ name, metadata: new Uint8Array(metadata) })
  }
  return own
}

export const sameBytes = (a: Uint8Array, b: Uint8Array): boolean => {
  if (a.length !== b.length) return false
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return false
  return true
}

/** Whether the member offers exactly the same protocols as before, in the same order. */
export const hasSameProtocols = (member: Member, protocols: ReadonlyArray<JoinProtocol>): boolean =>
  member.protocols.length === protocols.length &&
  member.protocols.every((own, i) => own.name === protocols[i]!.name && sameBytes(own.metadata, protocols[i]!.metadata))

export const metadataFor = (member: Member, protocol: string | null): Uint8Array =>
  member.protocols.find((offered) => offered.name === protocol)?.metadata ?? NO_BYTES
