/** Knows which group members of the queue library are connected. A killed process stays a member for a whole session. */
import { SOFTWARE } from "@chronik-effect/client/Connection.ts"
import type { ClientConnection } from "./ClientConnection.ts"
import type { Harness } from "./Harness.ts"
import type { LogEntry } from "./RequestLog.ts"

/** The groups of a connection's members, by member id. */
const members = new WeakMap<ClientConnection, Map<unknown, string>>()

export function noteQueueClient(harness: Harness, { api, clientId, connection: id, request }: LogEntry): void {
  if (api !== "ApiVersions" && api !== "JoinGroup" && api !== "ShareGroupHeartbeat") return
  const connection = [...harness.connections].find((one) => one.id === id)
  if (connection === undefined) return
  if (api !== "ApiVersions") {
    if (request.memberEpoch === -1) members.get(connection)?.delete(request.memberId)
    else members.get(connection)?.set(request.memberId, String(request.groupId))
  } else if (request.clientSoftwareName === SOFTWARE.clientSoftwareName && clientId !== "chronik-effect-cli") {
    members.set(connection, new Map())
  }
}

/** Returns the group of each connected worker and mover, by member id. */
export const queueMembers = ({ connections }: Harness): ReadonlyMap<unknown, string> =>
  new Map([...connections].flatMap((connection) => [...(members.get(connection) ?? [])]))
