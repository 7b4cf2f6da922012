/**
 * Steps that send malformed requests: unknown APIs and versions, and bodies that cannot be parsed. Kafka closes the
 * connection.
 */

import { apis } from "@chronik-effect/core/protocol/ApiKeys.ts"
import { readingApi } from "@chronik-effect/core/protocol/codec/Api.ts"
import { message } from "@chronik-effect/core/protocol/codec/Descriptor.ts"
import { toAny } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { encodeRequestFrame } from "@chronik-effect/core/protocol/Frame.ts"
import { ApiVersionsApi } from "@chronik-effect/core/protocol/messages/18_ApiVersions.ts"
import type { ClusterModel } from "../ClusterModel.ts"
import { pruned, sampleRequest } from "../SampleRequests.ts"
import { defineStep, type Step } from "../Step.ts"

const nothing = (key: number) => {
  const empty = message("Nothing", { versions: "0+", flexible: "none" }, {})
  return readingApi(key, `Api${key}`, empty, empty, { goesTo: toAny })
}

const header = (key: number, version: number, body: Uint8Array = new Uint8Array(0)): Uint8Array => {
  const head = Buffer.alloc(14)
  head.writeInt32BE(10 + body.length, 0)
  head.writeInt16BE(key, 4)
  head.writeInt16BE(version, 6)
  head.writeInt32BE(7, 8)
  head.writeInt16BE(-1, 12)
  return Buffer.concat([head, body])
}

/** Sends an API key that does not exist or that only controllers support. */
const unknownKey = async (model: ClusterModel): Promise<void> => {
  const key = model.random.pick([4, 5, 6, 7, 52, 56, 58, 63, 95, 200, 999, -1, 32_767])
  await model.run.askRaw(nothing(key), 0, header(key, model.random.below(3)), `API key ${key}`)
}

const unknownVersion = async (model: ClusterModel): Promise<void> => {
  const { random, run } = model
  const key = random.pick([...run.offered.keys()].filter((each) => each !== ApiVersionsApi.key))
  const api = apis.get(key)!
  const version = random.pick([-1, api.maxVersion + 1, api.maxVersion + 7, 32_767])
  await run.askRaw(api, version, header(key, version), `version ${version}`)
}

/** The broker responds in version 0, with the supported range. */
const unknownApiVersions = async (model: ClusterModel): Promise<void> => {
  const version = model.random.pick([6, 7, 99, 32_767])
  // Newer versions have tagged fields in the header, regardless of the body.
  const frame = header(ApiVersionsApi.key, version, new Uint8Array(1))
  await model.run.askRaw(ApiVersionsApi, version, frame, `version ${version}`)
}

const frameOf = (model: ClusterModel) => {
  const { random, run } = model
  const [key] = random.pick([...run.offered])
  const api = apis.get(key)!
  const version = run.versionOf(api)
  const about = { topic: "unknown", groupId: "unknown-group", topicId: "kkkkkkkkTTTTTTTTaaaaaQ" }
  const value = pruned(api.request, version, sampleRequest(api.name, about, new Uint8Array(0)))
  return { api, version, frame: Buffer.concat(encodeRequestFrame(api, version, 7, "oracle", value as object)) }
}

/** Sends a request that ends before its last field. */
const truncated = async (model: ClusterModel): Promise<void> => {
  const { api, version, frame } = frameOf(model)
  const headBytes = 4 + 8 + 2 + "oracle".length + (api.requestHeaderVersion(version) === 2 ? 1 : 0)
  if (frame.length <= headBytes) return
  const short = frame.subarray(0, model.random.between(headBytes, frame.length - 1))
  short.writeInt32BE(short.length - 4, 0)
  await model.run.askRaw(api, version, short, `${short.length} of ${frame.length} bytes`)
}

/** Sends extra bytes after the last field, which brokers ignore. */
const long = async (model: ClusterModel): Promise<void> => {
  const { api, version, frame } = frameOf(model)
  if (WAITS.has(api.name)) return
  const more = Buffer.concat([frame, model.random.bytes(model.random.between(1, 9))])
  more.writeInt32BE(more.length - 4, 0)
  await model.run.askRaw(api, version, more, "trailing bytes")
}

/** APIs that leave state behind or wait. */
const WAITS: ReadonlySet<string> = new Set(["JoinGroup", "OffsetCommit", "ConsumerGroupHeartbeat", "Metadata"])

/** Sends an invalid frame length. */
const length = async (model: ClusterModel): Promise<void> => {
  const frame = Buffer.alloc(8)
  frame.writeInt32BE(model.random.pick([-1, -2_147_483_648, 2_147_483_647, 200_000_000, 0]), 0)
  await model.run.askRaw(ApiVersionsApi, 0, frame, "an invalid length")
}

export const malformedSteps: ReadonlyArray<Step> = [
  defineStep("an unknown API", [ApiVersionsApi], 2, unknownKey),
  defineStep("an unknown version", [ApiVersionsApi], 2, unknownVersion),
  defineStep("an unknown version of ApiVersions", [ApiVersionsApi], 1, unknownApiVersions),
  defineStep("a truncated request", [ApiVersionsApi], 3, truncated),
  defineStep("a request with trailing bytes", [ApiVersionsApi], 2, long),
  defineStep("an invalid frame length", [ApiVersionsApi], 1, length)
]
