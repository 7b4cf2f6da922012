/**
 * ValidateRequest (private): says whether this node would reject a changing request. The request passes its own guard,
 * and then its own handler, whose services change nothing here. A request to a coordinator passes only its guard.
 */
import { replay } from "@chronik-effect/core/metadata/Replay.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { apis } from "@chronik-effect/core/protocol/ApiKeys.ts"
import { codecOf } from "@chronik-effect/core/protocol/codec/Message.ts"
import { Reader } from "@chronik-effect/core/protocol/codec/Reader.ts"
import {
  ValidateRequestApi,
  type ValidateRequestRequest,
  type ValidateRequestResponse
} from "@chronik-effect/core/protocol/private/ValidateRequest.ts"
import { Context, Effect } from "effect"
import { AccessControl } from "../access/AccessControl.ts"
import { Archive } from "../archive/service/Archive.ts"
import { NodeConfig } from "../config/NodeConfig.ts"
import { ControllerRequests } from "../metadata/ControllerRequests.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import { ClusterPeers } from "../peer/PeerRpc.ts"
import { ClientQuotas, UNLIMITED } from "../quota/ClientQuotas.ts"
import { Partitions } from "../replication/Partitions.ts"
import { changeOf } from "./access/Changes.ts"
import { GUARDS, guarded } from "./access/Guards.ts"
import * as AlterPartitionReassignments from "./cluster/45_AlterPartitionReassignments.ts"
import * as UnregisterBroker from "./cluster/64_UnregisterBroker.ts"
import type { AnyHandler, Handler } from "./request/Handler.ts"
import { withCurrentMetadata } from "./request/MetadataCatchUp.ts"
import { REQUEST_ELEMENTS_MAX } from "./request/RequestBody.ts"
import { firstFailureIn } from "./request/ResponseErrors.ts"
import * as CreateAcls from "./security/30_CreateAcls.ts"
import * as DeleteAcls from "./security/31_DeleteAcls.ts"
import * as AlterUserScramCredentials from "./security/51_AlterUserScramCredentials.ts"
import * as DeleteTopics from "./topics/20_DeleteTopics.ts"
import * as DeleteRecords from "./topics/21_DeleteRecords.ts"

/** The handlers get no other service, so one that needs another is a compile error here. They only read `Partitions`. */
const harmlessServices = Effect.gen(function* () {
  const store = yield* MetadataStore
  const propose: typeof store.propose = (command) =>
    Effect.sync(() => replay(store.image(), command, store.image().offset).result)
  const controller = (yield* ControllerRequests) && { request: () => Effect.succeed(ErrorCode.NONE) }
  return Context.make(MetadataStore, { ...store, propose }).pipe(
    Context.add(ControllerRequests, controller),
    Context.add(ClientQuotas, Object.create(yield* ClientQuotas, { mutations: { value: () => UNLIMITED } })),
    Context.add(AccessControl, { ...(yield* AccessControl), audit: undefined }),
    Context.add(Archive, undefined),
    Context.add(ClusterPeers, yield* ClusterPeers),
    Context.add(NodeConfig, yield* NodeConfig),
    Context.add(Partitions, yield* Partitions)
  )
})

const validators = Effect.gen(function* () {
  const own: ReadonlyArray<AnyHandler> = yield* Effect.all([
    DeleteTopics.make,
    DeleteRecords.makeValidator,
    AlterPartitionReassignments.make,
    UnregisterBroker.make,
    CreateAcls.make,
    DeleteAcls.make,
    AlterUserScramCredentials.make
  ])
  const byKey = new Map<number, AnyHandler>()
  for (const api of apis.values()) {
    if (!GUARDS.has(api.key) || changeOf(api.key) === undefined) continue
    const handler = own.find((one) => one.api.key === api.key) ?? { api, handle: () => Effect.succeed({}) }
    byKey.set(api.key, yield* Effect.flatMap(guarded(handler), withCurrentMetadata()))
  }
  return byKey
})

export const make = Effect.gen(function* () {
  const services = yield* harmlessServices
  const harmless: Effect.Effect<ReadonlyMap<number, AnyHandler>> = Effect.provideContext(validators, services)
  const byKey = yield* harmless
  const handler: Handler<ValidateRequestRequest, ValidateRequestResponse> = {
    api: ValidateRequestApi,
    handle: ({ apiKey, apiVersion, body }, context) => {
      const validator = byKey.get(apiKey)
      if (!validator?.api.serves(apiVersion)) return Effect.succeed({ errorCode: ErrorCode.UNSUPPORTED_VERSION })
      // The copy outlasts the wait for current metadata.
      const reader = new Reader(Buffer.from(body), 0, body.length, REQUEST_ELEMENTS_MAX)
      const request = codecOf(validator.api.request, apiVersion).decode(reader)
      return Effect.map(validator.handle(request as never, { ...context, apiVersion }), (response) => {
        const failure = firstFailureIn(response)
        return { rejectionCode: failure?.errorCode, rejectionErrorMessage: failure?.errorMessage }
      })
    }
  }
  return handler
})
