/**
 * Authorization for Produce, Fetch, ShareFetch and ShareAcknowledge. Permissions are checked per topic, not per
 * partition or record.
 */

import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ProduceApi, type ProduceRequest } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { HEADER_BYTES, isTransactional, MAGIC, magic } from "@chronik-effect/core/record/RecordBatch.ts"
import { CLUSTER_NAME, Operation, ResourceType } from "@chronik-effect/core/security/Acl.ts"
import type { Authorizer } from "@chronik-effect/core/security/Authorizer.ts"
import { Effect } from "effect"
import { AccessControl } from "../../access/AccessControl.ts"
import type { Audit } from "../../access/Audit.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import type { Connection } from "../../network/RequestHandler.ts"

interface NamedTopic {
  readonly topic: string
  readonly topicId: string
}

/** Returns the authorization error for a topic, or NONE. */
export type TopicAccessCheck = (topic: NamedTopic) => ErrorCode

/** The authorizer, and the audit log that records denials. */
export interface RecordAccess {
  readonly authorizer: Authorizer
  readonly audit: Audit | undefined
  readonly image: () => MetadataImage
}

const mayDo = (
  { authorizer, audit }: RecordAccess,
  connection: Connection,
  apiKey: number,
  operation: Operation,
  resourceType: ResourceType,
  name: string
): boolean => {
  const allowed = authorizer.authorize(connection, operation, resourceType, name)
  if (!allowed) audit?.logDenial(connection, apiKey, { operation, resourceType, name })
  return allowed
}

/**
 * Returns a topic check that caches its last result. The check lets an unknown topic id pass, because the partition
 * lookup rejects that id later. `byId` says whether that lookup uses the id or the name.
 */
const mayUse = (access: RecordAccess, connection: Connection, apiKey: number, operation: Operation, byId: boolean) => {
  let last: NamedTopic | undefined
  let allowed = false
  return (topic: NamedTopic): boolean => {
    if (last !== undefined && last.topic === topic.topic && last.topicId === topic.topicId) return allowed
    last = topic
    const name = byId ? access.image().topicById(topic.topicId)?.name : topic.topic
    allowed = name === undefined || mayDo(access, connection, apiKey, operation, ResourceType.TOPIC, name)
    return allowed
  }
}

/** Returns the check for a produce request, or undefined if the client may write all of it. */
export const writeAccessCheck = (
  access: RecordAccess,
  connection: Connection,
  { transactionalId, topicData }: ProduceRequest,
  byId: boolean
): TopicAccessCheck | undefined => {
  const isTransactional = topicData.some(({ partitionData }) =>
    partitionData.some(({ records }) => records !== null && seemsTransactional(records))
  )
  const mayTransact =
    !isTransactional ||
    (transactionalId !== null &&
      mayDo(access, connection, ProduceApi.key, Operation.WRITE, ResourceType.TRANSACTIONAL_ID, transactionalId))
  if (!mayTransact) return () => ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
  const mayWrite = mayUse(access, connection, ProduceApi.key, Operation.WRITE, byId)
  return topicData.every(({ name, topicId }) => mayWrite({ topic: name, topicId }))
    ? undefined
    : (topic) => (mayWrite(topic) ? ErrorCode.NONE : ErrorCode.TOPIC_AUTHORIZATION_FAILED)
}

export const importAccessError = (access: RecordAccess, connection: Connection, topicId: string): ErrorCode => {
  if (!mayDo(access, connection, ProduceApi.key, Operation.ALTER, ResourceType.CLUSTER, CLUSTER_NAME))
    return ErrorCode.CLUSTER_AUTHORIZATION_FAILED
  const mayWrite = mayUse(access, connection, ProduceApi.key, Operation.WRITE, true)
  return mayWrite({ topic: "", topicId }) ? ErrorCode.NONE : ErrorCode.TOPIC_AUTHORIZATION_FAILED
}

/**
 * Returns the check for a fetch. A new check is created for each read, so a delayed fetch gets no records if the
 * client's permission was revoked during the wait.
 */
export const readAccessCheck = (
  access: RecordAccess,
  connection: Connection,
  isReplica: boolean,
  byId: boolean
): TopicAccessCheck => {
  const isNode =
    isReplica && mayDo(access, connection, FetchApi.key, Operation.CLUSTER_ACTION, ResourceType.CLUSTER, CLUSTER_NAME)
  const mayRead = mayUse(access, connection, FetchApi.key, Operation.READ, byId)
  return (topic) => (isNode || (!isReplica && mayRead(topic)) ? ErrorCode.NONE : ErrorCode.TOPIC_AUTHORIZATION_FAILED)
}

/**
 * Returns the check for a share request: whether the client may read the group, and the topic if one is given. Each
 * call uses the current ACLs, because the request may have waited.
 */
export const shareAccessCheck =
  (access: RecordAccess, connection: Connection, apiKey: number, groupId: string) =>
  (topicId?: string): boolean =>
    mayDo(access, connection, apiKey, Operation.READ, ResourceType.GROUP, groupId) &&
    (topicId === undefined || mayUse(access, connection, apiKey, Operation.READ, true)({ topic: "", topicId }))

/** Undefined without an authorizer. */
export const makeRecordAccess: Effect.Effect<RecordAccess | undefined, never, MetadataStore | AccessControl> =
  Effect.gen(function* () {
    const { authorizer, audit } = yield* AccessControl
    const { image } = yield* MetadataStore
    return authorizer === undefined ? undefined : { authorizer, audit, image }
  })

/**
 * Whether an unvalidated batch claims to be transactional. Kafka authorizes a request before it validates the records.
 */
export const seemsTransactional = (records: Uint8Array): boolean =>
  records.length >= HEADER_BYTES && magic(records, 0) === MAGIC && isTransactional(records, 0)
