/** A client's request as the handlers get it from the interceptor: its response goes back to the interceptor. */
import { concatBytes } from "@chronik-effect/core/base/Bytes.ts"
import type { Connection, Lease, Request } from "@chronik-effect/server/network/RequestHandler.ts"
import type { Handling } from "@chronik-effect/server/observe/Waits.ts"

/** It has no `sendAhead`, because bytes that are already on the socket could be neither logged nor changed. */
export class ForwardedRequest implements Request {
  readonly connection: Connection
  readonly apiKey: number
  readonly apiVersion: number
  readonly correlationId: number
  readonly clientId: string | null
  readonly bytes: Uint8Array
  readonly start: number
  readonly end: number
  readonly receivedAtMicros: number
  stalledMicros = 0
  readonly #original: Request
  readonly #onResponse: (frame: Uint8Array | undefined) => void

  /** `body` replaces the original body. `onResponse` gets a copy of the response frame, if there is one. */
  constructor(original: Request, body: Uint8Array | undefined, onResponse: (frame: Uint8Array | undefined) => void) {
    this.connection = original.connection
    this.apiKey = original.apiKey
    this.apiVersion = original.apiVersion
    this.correlationId = original.correlationId
    this.clientId = original.clientId
    this.bytes = body ?? original.bytes
    this.start = body === undefined ? original.start : 0
    this.end = body?.length ?? original.end
    this.receivedAtMicros = original.receivedAtMicros
    this.#original = original
    this.#onResponse = onResponse
  }

  get responseBytesMax(): number {
    return this.#original.responseBytesMax
  }

  get handling(): Handling | undefined {
    return this.#original.handling
  }

  set handling(handling: Handling | undefined) {
    this.#original.handling = handling
  }

  retain(): void {
    this.#original.retain()
  }

  release(): void {
    this.#original.release()
  }

  respond(parts: ReadonlyArray<Uint8Array>, leases: ReadonlyArray<Lease> = []): void {
    const frame = concatBytes(parts)
    for (const lease of leases) lease.release()
    this.#onResponse(frame)
  }

  respondNothing(): void {
    this.#onResponse(undefined)
  }

  close(reason: string): void {
    this.#original.close(reason)
  }
}
