/** Knows which group members of the queue library are connected. A killed process stays a member for a whole session. */
import { SOFTWARE } from "@chronik-effect/client/connection/Connection.ts"
import type { ClientConnection } from "./ClientConnection.ts"
import type { Harness } from "./Harness.ts"
import type { LogEntry } from "./RequestLog.ts"

/** The groups of a connection's members, by member id. */
const members = new WeakMap<ClientConnection, Map<unknown, string>>()
/** The requests with which a worker prepares its topics and stores a failed job. */
const STORING: ReadonlySet<string> = new Set(["CreateTopics", "DescribeConfigs", "InitProducerId", "Produce"])
const lastStoring = new WeakMap<ClientConnection, LogEntry>()

export function noteQueueClient(harness: Harness, entry: LogEntry): void {
  const { api, clientId, connection: id, request } = entry
  if (api !== "ApiVersions" && api !== "JoinGroup" && api !== "ShareGroupHeartbeat" && !STORING.has(api)) return
  const connection = [...harness.connections].find((one) => one.id === id)
  if (connection === undefined) return
  if (STORING.has(api)) {
    if (members.has(connection)) lastStoring.set(connection, entry)
  } else if (api !== "ApiVersions") {
    if (api === "ShareGroupHeartbeat") harness.workers.set(request.memberId, String(request.groupId))
    if (request.memberEpoch === -1) members.get(connection)?.delete(request.memberId)
    else members.get(connection)?.set(request.memberId, String(request.groupId))
  } else if (request.clientSoftwareName === SOFTWARE.clientSoftwareName && clientId !== "chronik-effect-cli") {
    // A client repeats this request to read the features.
    members.getOrInsertComputed(connection, () => new Map())
  }
}

/** Returns the latest request of each connection with which a worker may be storing a job. */
export const storingRequests = ({ connections }: Harness): ReadonlyArray<LogEntry> =>
  [...connections].flatMap((connection) => lastStoring.get(connection) ?? [])

/** Returns the group of each connected worker and mover, by member id. */
export const queueMembers = ({ connections }: Harness): ReadonlyMap<unknown, string> =>
  new Map([...connections].flatMap((connection) => [...(members.get(connection) ?? [])]))
