/**
 * What ShareFetch and ShareAcknowledge have in common: validation, authorization, the call to the group's actor, and the
 * response. They are hot handlers because a share session ends with its connection.
 */
import { shareDisabledReason, shareVersion } from "@chronik-effect/core/metadata/ShareVersion.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Api } from "@chronik-effect/core/protocol/codec/Api.ts"
import type { Partially } from "@chronik-effect/core/protocol/codec/Descriptor.ts"
import { codecOf } from "@chronik-effect/core/protocol/codec/Message.ts"
import { encodeResponseFrame } from "@chronik-effect/core/protocol/Frame.ts"
import type {
  ShareAcknowledgeRequest,
  ShareAcknowledgeResponse
} from "@chronik-effect/core/protocol/messages/79_ShareAcknowledge.ts"
import {
  type FetchOptions,
  failedResult,
  type PartitionResult,
  type ShareError,
  type ShareResult
} from "@chronik-effect/core/share/ShareRequest.ts"
import { Cause, Effect, FiberSet } from "effect"
import { monotonicMicros } from "../../io/process/EventLoopTick.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import type { Request } from "../../network/RequestHandler.ts"
import { Measures } from "../../observe/Measures.ts"
import { FlightRecorder } from "../../observe/Recorder.ts"
import type { Handling, Wait } from "../../observe/Waits.ts"
import { ClientQuotas } from "../../quota/ClientQuotas.ts"
import { Partitions } from "../../replication/Partitions.ts"
import { ShareGroups } from "../../share/ShareGroups.ts"
import { makeRecordAccess, shareAccessCheck } from "../access/RecordAccess.ts"
import { makeCurrentLeaders } from "../request/CurrentLeaders.ts"
import type { HotHandler } from "../request/Handler.ts"
import { bodyOf } from "../request/RequestBody.ts"
import { makeSharePassages } from "./SharePassages.ts"

const MEMBER_ID_LENGTH_MAX = 36
/** The longest delay of SHARE_SESSION_LIMIT_REACHED, which keeps a client from retrying in a tight loop. */
const LIMIT_DELAY_MS_MAX = 5_000
const UNKNOWN_LEADER = { leaderId: -1, leaderEpoch: -1 }

type PartitionResponse<Res extends ShareAcknowledgeResponse> = Partially<Res["responses"][number]["partitions"][number]>

interface ShareApi<Req, Res extends ShareAcknowledgeResponse> {
  readonly api: Api<Req, Res>
  /** Returns what the request fetches, or the reason why it is invalid. */
  readonly fetchOf: (body: Req, request: Request) => FetchOptions | string | undefined
  readonly partitionOf: (result: PartitionResult, leader: typeof UNKNOWN_LEADER | undefined) => PartitionResponse<Res>
}

const LONG_POLL: Wait = { stage: "wait", by: "share group", text: "the client asked to wait for available records" }
const COMMIT: Wait = { stage: "coordinate", by: "share group", text: "the delivery state is not committed yet" }

class ShareHandling implements Handling {
  readonly pastWaits = undefined
  isLongPoll = false
  polledMicros = 0

  readonly pollEnded = (): void => {
    this.isLongPoll = false
    this.polledMicros = monotonicMicros()
  }

  awaitedPartition(): undefined {
    return undefined
  }

  currentWait(): Wait {
    return this.isLongPoll ? LONG_POLL : COMMIT
  }
}

const rejected = (errorCode: ErrorCode, message: string): Effect.Effect<ShareResult> =>
  Effect.succeed(failedResult({ errorCode, message }))

const GROUP_DENIED = rejected(ErrorCode.GROUP_AUTHORIZATION_FAILED, "Group authorization failed.")

const isDenied = ({ fetchError, acknowledgeError }: PartitionResult): boolean =>
  (fetchError ?? acknowledgeError)?.errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED

export const makeShareHandler = Effect.fnUntraced(function* <
  Req extends ShareAcknowledgeRequest,
  Res extends ShareAcknowledgeResponse
>(shareApi: ShareApi<Req, Res>) {
  const { api, fetchOf } = shareApi
  const groups = yield* ShareGroups
  const { image } = yield* MetadataStore
  const access = yield* makeRecordAccess
  const respond = yield* makeResponder(shareApi)
  const notePassages = yield* makeSharePassages
  const fork = yield* FiberSet.makeRuntime<never, void, never>()

  const handle = (request: Request, body: Req, handling: ShareHandling): Effect.Effect<ShareResult> => {
    const { groupId, memberId, shareSessionEpoch: epoch, isRenewAck: isRenewal } = body
    const { connection } = request
    if (shareVersion(image()) === 0) return rejected(ErrorCode.UNSUPPORTED_VERSION, shareDisabledReason(image())!)
    if (groupId === null) return rejected(ErrorCode.INVALID_REQUEST, "The request needs a group id.")
    const mayRead = access === undefined ? () => true : shareAccessCheck(access, connection, api.key, groupId)
    if (!mayRead()) return GROUP_DENIED
    if (memberId === null || memberId === "" || memberId.length > MEMBER_ID_LENGTH_MAX)
      return rejected(ErrorCode.INVALID_REQUEST, `The member id must have 1 to ${MEMBER_ID_LENGTH_MAX} characters.`)
    const fetch = fetchOf(body, request)
    if (typeof fetch === "string") return rejected(ErrorCode.INVALID_REQUEST, fetch)
    const partitions = body.topics.flatMap(({ topicId, partitions }) =>
      partitions.map((one) => ({ topicId, partition: one.partitionIndex, batches: one.acknowledgementBatches }))
    )
    const { pollEnded } = handling
    handling.isLongPoll = fetch !== undefined && fetch.maxWaitMs > 0
    const asked = groups.request(groupId, {
      memberId,
      epoch,
      connection,
      isRenewal,
      partitions,
      fetch,
      mayRead,
      pollEnded
    })
    // The actor reports a permission that was revoked during the wait as a denied topic, even if it is the group's.
    const checked = Effect.flatMap(asked, (result) =>
      result.partitions.some(isDenied) && !mayRead() ? GROUP_DENIED : Effect.succeed(result)
    )
    return Effect.tap(checked, ({ error }) =>
      error?.errorCode === ErrorCode.SHARE_SESSION_LIMIT_REACHED
        ? Effect.map(Effect.sleep(Math.min(fetch?.maxWaitMs ?? 0, LIMIT_DELAY_MS_MAX)), pollEnded)
        : Effect.void
    )
  }

  const handler: HotHandler = {
    api,
    closed: groups.disconnected,
    handleHot: (request) => {
      const handling = new ShareHandling()
      request.handling = handling
      const body = codecOf(api.request, request.apiVersion).decode(bodyOf(request))
      handle(request, body, handling).pipe(
        Effect.tap((result) => Effect.sync(() => notePassages(request, body, result))),
        Effect.map((result) => respond(request, result, handling.polledMicros)),
        Effect.catchCause((cause) => {
          request.close(`the ${api.name} handler failed because of a bug in the broker; please report it`)
          return Effect.logError(`The ${api.name} handler failed: ${Cause.pretty(cause)}`)
        }),
        fork
      )
    }
  }
  return handler
})

const isLedElsewhere = (error: ShareError | undefined): boolean => error?.errorCode === ErrorCode.NOT_LEADER_OR_FOLLOWER

const makeResponder = Effect.fnUntraced(function* <Res extends ShareAcknowledgeResponse>({
  api,
  partitionOf
}: Pick<ShareApi<unknown, Res>, "api" | "partitionOf">) {
  const leadersFor = yield* makeCurrentLeaders
  const { findById } = yield* Partitions
  const quotas = yield* ClientQuotas
  const measures = yield* Measures
  const recorder = yield* FlightRecorder
  return (request: Request, { error, lockDurationMs, partitions }: ShareResult, polledMicros: number): void => {
    const topics = new Map<string, { topicId: string; partitions: Array<PartitionResponse<Res>> }>()
    const leaders = leadersFor(request.connection.listener)
    let errorCode = error?.errorCode ?? ErrorCode.NONE
    let bytes = 0
    let logId = -1
    for (const result of partitions) {
      const { topicId, partition, fetchError, acknowledgeError } = result
      const hasMoved = isLedElsewhere(fetchError) || isLedElsewhere(acknowledgeError)
      const leader = hasMoved ? (leaders.of({ name: "", topicId }, partition) ?? UNKNOWN_LEADER) : undefined
      topics.getOrInsert(topicId, { topicId, partitions: [] }).partitions.push(partitionOf(result, leader))
      errorCode ||= acknowledgeError?.errorCode ?? fetchError?.errorCode ?? ErrorCode.NONE
      const size = result.records.reduce((sum, { length }) => sum + length, 0)
      const source = findById(topicId, partition)
      bytes += size
      if (source === undefined) continue
      source.readBytes += size
      if (size > 0) measures.sent(request, source.topic, size)
      logId = source.logId
      request.topic = source.topic
    }
    const response = {
      throttleTimeMs: Math.max(
        quotas.active.fetch && bytes > 0 ? quotas.acquired(request, bytes) : 0,
        quotas.active.time ? quotas.timeThrottleMs(request) : 0
      ),
      errorCode: error?.errorCode,
      errorMessage: error?.message,
      acquisitionLockTimeoutMs: lockDurationMs,
      responses: [...topics.values()],
      nodeEndpoints: leaders.endpoints
    }
    const now = monotonicMicros()
    const waitedMicros = Math.max(0, polledMicros - request.receivedAtMicros)
    measures.responded(api.key, now - request.receivedAtMicros - waitedMicros)
    measures.rejected(api.key, errorCode)
    measures.fetchedBytes += bytes
    measures.requested(request, request.topic ?? null, response.throttleTimeMs)
    request.readBytes = bytes
    recorder.responded(request, now, errorCode, 0, polledMicros, 0, 0, waitedMicros, logId, -1, -1)
    request.respond(encodeResponseFrame(api as Api, request.apiVersion, request.correlationId, response), [])
  }
})
