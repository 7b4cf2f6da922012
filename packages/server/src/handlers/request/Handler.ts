/**
 * The interfaces of request handlers. Each Kafka API has one file, `NN_Name.ts`, which exports a `make` effect that
 * acquires its services and returns a `Handler`.
 *
 * The dispatcher decodes the body, runs `handle`, encodes the response and sends it in request order. Expected errors
 * are error codes in the response. A failure or defect of the effect closes that connection and logs the reason.
 * Produce and Fetch implement `HotHandler` instead, which works synchronously on the request's bytes and sends its own
 * response. So do ShareFetch and ShareAcknowledge, which must learn when a connection closes.
 */
import type { Api } from "@chronik-effect/core/protocol/codec/Api.ts"
import type { Partially } from "@chronik-effect/core/protocol/codec/Descriptor.ts"
import type { Principal } from "@chronik-effect/core/security/Principal.ts"
import type { Effect } from "effect"
import type { Connection, Request } from "../../network/RequestHandler.ts"

export interface RequestContext {
  readonly apiVersion: number
  readonly clientId: string | null
  /** The client's address in Kafka's format, such as `/127.0.0.1`. */
  readonly clientHost: string
  readonly connectionId: number
  readonly principal: Principal
  /** The client's address in the form that ACL hosts are matched against. */
  readonly host: string
  /** The name of the listener that received the request. */
  readonly listener: string
}

export interface Handler<Req, Res> {
  readonly api: Api<Req, Res>
  /**
   * Called in the socket callback. Byte arrays in `request` are views that become invalid when the call returns, so
   * copy any that are needed later.
   */
  readonly handle: (request: Req, context: RequestContext) => Effect.Effect<Partially<Res>>
}

/**
 * A handler with its message types erased, for use in lists. It must be given a request that was decoded by its own
 * `api`.
 */
export interface AnyHandler {
  readonly api: Api<unknown, unknown>
  readonly handle: (request: never, context: RequestContext) => Effect.Effect<unknown>
}

export interface HotHandler {
  readonly api: Api<unknown, unknown>
  readonly handleHot: (request: Request) => void
  /** Called when a connection has closed, to cancel its pending requests. */
  readonly closed?: (connection: Connection) => void
}
