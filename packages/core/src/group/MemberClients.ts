/** Lists the clients behind a group's members, in any protocol. A node that throttles a client knows no more of it. */
import type { GroupMachine } from "./GroupMachine.ts"

export interface MemberClient {
  readonly memberId: string
  readonly clientId: string
  readonly clientHost: string
}

export function memberClients(machine: GroupMachine, groupId: string): ReadonlyArray<MemberClient> {
  const group = machine.groups.get(groupId)?.group ?? machine.shares.groups.get(groupId)
  const members: Iterable<readonly [string, Omit<MemberClient, "memberId">]> = group?.members ?? []
  return Array.from(members, ([memberId, { clientId, clientHost }]) => ({ memberId, clientId, clientHost }))
}
