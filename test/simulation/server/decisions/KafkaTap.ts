/** Fails the Kafka requests of every client, whether a command or a node owns it. */

import { clientError } from "@chronik-effect/client/connection/ClientError.ts"
import { Connection, type ResponseHandler } from "@chronik-effect/client/connection/Connection.ts"
import { apis } from "@chronik-effect/core/protocol/ApiKeys.ts"
import type { ApiName } from "@chronik-effect/core/protocol/ApiNames.ts"
import type { Api } from "@chronik-effect/core/protocol/codec/Api.ts"
import { codecOf } from "@chronik-effect/core/protocol/codec/Message.ts"
import { Reader } from "@chronik-effect/core/protocol/codec/Reader.ts"
import { decodeResponse, encodeRequestFrame, encodeResponseFrame } from "@chronik-effect/core/protocol/Frame.ts"
import { ApiVersionsApi } from "@chronik-effect/core/protocol/messages/18_ApiVersions.ts"
import { privateApis } from "@chronik-effect/core/protocol/private/PrivateApis.ts"
import { planFailure, withFailure } from "../../../../packages/testkit/src/rules/ErrorResponses.ts"
import type { ErrorName } from "../../../../packages/testkit/src/rules/LoggedRequest.ts"
import { type Part, partsOf, type Struct, withOnly } from "../../../../packages/testkit/src/rules/Parts.ts"
import { callerName, Run, type Way } from "./Calls.ts"

type Frame = ReadonlyArray<Uint8Array>
type Write = (this: Connection, frame: Frame, correlationId: number, waitMs: number, handler: ResponseHandler) => void

interface Request {
  readonly api: Api
  readonly version: number
  readonly value: Struct
  readonly parts: ReadonlyArray<Part>
}

/** The parts that the node gets, and what becomes of its response. */
interface Forgery {
  readonly passed: ReadonlyArray<Part>
  readonly edit: (response: Struct) => Struct
}

function decodeRequest(frame: Frame): Request {
  const bytes = Buffer.concat(frame)
  const reader = new Reader(bytes, 4, bytes.length)
  const [key, version] = [reader.int16(), reader.int16(), reader.int32(), reader.nullableString()]
  const api = (apis.get(key) ?? privateApis.get(key))!
  if (api.requestHeaderVersion(version) === 2) reader.skipTags()
  const value = codecOf(api.request, version).decode(reader) as Struct
  return { api, version, value, parts: partsOf(api.name as ApiName, value, () => "a topic") }
}

/** The node never sees the failed parts, so they have no effect. */
function failing(request: Request, failed: ReadonlyArray<Part>, error: ErrorName): Forgery | undefined {
  const { api, version, parts } = request
  const passed = parts.filter((part) => !failed.includes(part))
  const failure = planFailure(api, version, error, passed.length > 0 ? failed[0]! : {}, failed, passed.length === 0)
  return failure && { passed, edit: (response) => withFailure(api, version, response, failure) }
}

/** Returns the response of a node that cannot serve one part, or that says so by other means. */
function partialOf(request: Request, way: Way): Forgery | undefined {
  const { api, parts } = request
  if (way === "partial: isPartial") return { passed: parts, edit: (all) => ({ ...all, isPartial: true, items: [] }) }
  const part = way === "partial: first item" ? parts[0]! : parts.at(-1)!
  const isOfCoordinator = (part.group ?? part.transactionalId) !== undefined || /Groups?|Transactions/.test(api.name)
  return failing(request, [part], isOfCoordinator ? "COORDINATOR_NOT_AVAILABLE" : "LEADER_NOT_AVAILABLE")
}

function waysOf({ api, parts }: Request): Array<Way> {
  const ways: Array<Way> = ["error", "silence"]
  if (parts[0]!.path.length > 0 || /^List(Groups|Transactions)/.test(api.name)) ways.push("partial: first item")
  if (parts.length > 1) ways.push("partial: last item")
  if ("isPartial" in api.response.fields) ways.push("partial: isPartial")
  return ways
}

function nameOf({ address }: Connection, { api, parts }: Request): string {
  const callee = `node ${/(\d+)(\.invalid)?:/.exec(address)?.[1] ?? "itself"}`
  const subjects = new Set(parts.flatMap(({ group, topic }) => [group ?? [], topic ?? []].flat()))
  return `${callerName()} asks ${callee}: ${api.name} ${[...subjects].sort().join().replaceAll(/\d+/g, "#")}`.trim()
}

export function tapKafka(): void {
  const prototype = Connection.prototype as unknown as { write: Write }
  const { write } = prototype
  /** Responses keep their order, so none follows one that is missing. */
  const silent = new WeakSet<Connection>()
  const broken = clientError("connect", "The sweep has closed the connection.")
  prototype.write = function (frame, id, waitMs, handler) {
    const run = Run.current
    if (run === undefined || silent.has(this))
      return write.call(this, silent.has(this) ? [] : frame, id, waitMs, handler)
    const request = decodeRequest(frame)
    const way = run.meet("kafka", nameOf(this, request), waysOf(request))
    if (way === undefined) return write.call(this, frame, id, waitMs, handler)
    if (way === "silence") {
      silent.add(this)
      run.atEnd(() => this.close(broken))
      return write.call(this, [], id, waitMs, handler)
    }
    const { api, version, value, parts } = request
    const forgery = way === "error" ? failing(request, parts, "UNKNOWN_SERVER_ERROR") : partialOf(request, way)
    if (forgery === undefined) {
      write.call(this, [], id, waitMs, handler)
      return this.close(broken)
    }
    const { passed, edit } = forgery
    // A harmless request keeps the place of one that fails as a whole.
    const sent =
      passed.length === 0
        ? encodeRequestFrame(ApiVersionsApi, 0, id, this.clientId, {})
        : encodeRequestFrame(api, version, id, this.clientId, withOnly(api.name as ApiName, value, passed))
    const received: ResponseHandler["received"] = (...bytes) => {
      const real = passed.length === 0 ? {} : (decodeResponse(api, version, ...bytes).value as Struct)
      const forged = Buffer.concat(encodeResponseFrame(api, version, id, edit(real)))
      handler.received(forged, 4, forged.length)
    }
    write.call(this, sent, id, waitMs, { received, failed: (error) => handler.failed(error) })
  }
}
